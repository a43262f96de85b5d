/** Runs a command on a pseudo-terminal, captures its output, and types keys into it. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import type { Test } from 'tap'
import { waitUntil } from '../../support/harness/processes.js'
import { cliPath } from '../../support/harness/test-process.js'

/** The preforkd command, quoted for a shell. */
export const preforkdCommand = `'${process.execPath}' '${cliPath}'`

/** The arguments are those of util-linux's script(1). */
const scriptCommand = ['script', '-qefc'] as const

/** The skip reason if script(1) is not usable. */
export const noTerminal =
  spawnSync(scriptCommand[0], [scriptCommand[1], 'tty', '/dev/null']).status !== 0 && 'needs script'

export class Terminal {
  readonly process: ChildProcess
  /** Resolves with the exit code. */
  readonly ended: Promise<unknown>
  shown = ''

  constructor(t: Test, line: string, cwd = process.cwd()) {
    this.process = spawn(scriptCommand[0], [scriptCommand[1], line, '/dev/null'], {
      cwd,
      env: { PATH: process.env.PATH, NODE_OPTIONS: '', TERM: 'xterm', SHELL: '/bin/sh' },
    })
    this.process.stdout?.setEncoding('utf8').on('data', (text) => {
      this.shown += text
    })
    this.ended = new Promise((resolve) => this.process.once('close', resolve))
    t.teardown(() => this.hangUp())
  }

  /** Resolves once `pattern` has appeared since the last `type`. */
  waitForOutput(pattern: RegExp): Promise<void> {
    return waitUntil(() => pattern.test(this.shown), `${pattern} on the terminal`)
  }

  type(keys: string): void {
    this.shown = ''
    this.process.stdin?.write(keys)
  }

  /** Closes the terminal, like closing its window. */
  hangUp(): void {
    this.process.kill('SIGKILL')
  }
}
