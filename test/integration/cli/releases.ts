/** A test site with one directory per release and a `current` symlink, in Capistrano's layout. */

import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { ControlClient } from '../../../src/cli/ctl/client.js'
import type { ServerReport } from '../../../src/features/admin/report/report.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { defaultTimeoutMs } from '../../support/harness/processes.js'
import { CliRun, type RunOptions } from '../../support/harness/run.js'
import { ctlOutput } from './ctl-output.js'

export type Files = Readonly<Record<string, string>>

/** The source of a program that responds to each connection with the value of `expression`. */
export const appSource = (expression: string): string =>
  `require('node:net').createServer((socket) => socket.end(String(${expression}))).listen(0)`

export class Site {
  readonly root: string
  readonly current: string
  readonly #t: Test
  readonly #control: ControlClient

  constructor(t: Test) {
    this.#t = t
    this.root = shortTempDirectory(t)
    this.current = this.path('current')
    this.#control = new ControlClient(this.path('control'), defaultTimeoutMs)
  }

  path(...names: string[]): string {
    return join(this.root, ...names)
  }

  /** Writes files into a release. */
  write(release: string, files: Files): void {
    for (const [name, text] of Object.entries(files)) {
      const path = this.path(release, name)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, text, { mode: text.startsWith('#!') ? 0o755 : 0o644 })
    }
  }

  /** Writes a release and switches the symlink to it. */
  link(release: string, files: Files = {}): void {
    this.write(release, files)
    symlinkSync(release, this.path('next'))
    renameSync(this.path('next'), this.current)
  }

  prune(release: string): void {
    rmSync(this.path(release), { recursive: true })
  }

  /** The cwd and PWD that a shell passes on after `cd current`. */
  get inside(): RunOptions {
    return { cwd: this.current, env: { PWD: this.current } }
  }

  async start(args: readonly string[], options: RunOptions = { cwd: this.root }): Promise<CliRun> {
    const defaultArgs = ['--listen', '127.0.0.1:0', '--control', this.path('control')]
    const run = new CliRun(this.#t, [...defaultArgs, ...args], options)
    await run.ready()
    return run
  }

  /** Runs a ctl command. Returns its output, or its exit code and error message. */
  ctl(line: string): Promise<string> {
    return ctlOutput(this.#control, line).catch(
      ({ exitCode, message }) => `${exitCode}: ${message}`,
    )
  }

  status(): Promise<ServerReport> {
    return this.#control.get('/status')
  }

  /** Kills every kid and returns a replacement kid's response. */
  async askReplacement(run: CliRun): Promise<string> {
    const kids = (await this.status()).kids.map(({ number }) => number)
    for (const kid of kids) await this.ctl(`kill ${kid}`)
    return run.exchange()
  }
}
