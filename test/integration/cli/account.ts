/** A user's private home with a project in it, for tests of daemons, their logs and their units. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { withTimeout } from '../../support/harness/processes.js'
import type { CliRun, RunOptions } from '../../support/harness/run.js'
import { makeUserDirectory, PrivateUser } from './user-session.js'

/** An app on any free port, which prints its arguments and `PREFORKD_DAEMON`. */
export const appSource = `
  console.log('args', process.argv.slice(2).join(' '), 'marker', process.env.PREFORKD_DAEMON)
  require('node:http').createServer((_, response) => response.end('ok')).listen(0, '127.0.0.1')`

export class Account extends PrivateUser {
  readonly home: string
  readonly project: string
  readonly logDirectory: string

  /** `files` are written into the project, by relative path. */
  constructor(t: Test, files: Readonly<Record<string, string>> = {}) {
    super(t)
    this.home = shortTempDirectory(t)
    this.project = join(this.home, 'shop')
    this.logDirectory = join(this.home, '.local/state/preforkd/logs')
    for (const directory of [this.home, this.project]) makeUserDirectory(directory)
    for (const [name, text] of Object.entries({ 'package.json': '{}', ...files })) {
      this.write(name, text)
    }
  }

  protected get environment() {
    return { cwd: this.project, env: { HOME: this.home, XDG_RUNTIME_DIR: this.home } }
  }

  /** Starts the CLI in the project. */
  start(args: readonly string[], options: RunOptions = {}): CliRun {
    return this.startCli(args, options)
  }

  /** Waits until the CLI has exited and its output has closed. A daemon may keep running. */
  async run(args: readonly string[], options?: RunOptions): Promise<CliRun> {
    const run = this.start(args, options)
    await withTimeout(run.ended, `the end of preforkd ${args.join(' ')}`)
    return run
  }

  /** Like `run`, but asserts exit code 0, and returns stdout. */
  async output(args: readonly string[], options?: RunOptions): Promise<string> {
    const { exit, stdout, stderr } = await this.run(args, options)
    this.t.equal(exit, 0, `preforkd ${args.join(' ')}: ${stderr}`)
    return stdout
  }

  /** The text of the default log whose file name begins with `label`. */
  readLog(label: string): string {
    const name = readdirSync(this.logDirectory).find((each) => each.startsWith(`${label}-`))
    return readFileSync(join(this.logDirectory, name ?? label), 'utf8')
  }
}

/** The pid in the line that `--daemon` prints. */
export function pidIn(summary: string): number {
  return Number(/, pid (\d+), /.exec(summary)?.[1])
}
