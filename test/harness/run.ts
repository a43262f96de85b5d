/** Runs the command as a user does, and sees at its end that it left nothing running. */

import { PreforkdError } from 'preforkd'
import type { Test } from 'tap'
import { runCommand } from '../../src/cli/run-command.js'
import { Client, type ClientOptions } from '../clients/tcp.js'
import { leftOf } from './at-the-end.js'
import { offspring, patience, within } from './processes.js'
import { command, type Exit, Started, type StartOptions } from './started.js'

export { freePorts } from './places.js'
export { fixture, type Ready } from './started.js'

export interface RunOptions extends StartOptions {
  /** Flags of Node.js itself. */
  readonly flags?: readonly string[]
  /** Another program than the command. */
  readonly program?: string
  /** Another Node.js than that of this process. */
  readonly node?: string
}

export class Run extends Started {
  constructor(t: Test, args: readonly string[], options: RunOptions = {}) {
    const { flags = [], program = command, node = process.execPath } = options
    super([node, ...flags, program, ...args], options)
    t.teardown(() => this.killAll())
  }

  /** A connection to the first address of the ready line. */
  client(options?: ClientOptions): Client {
    return new Client(this.address(), options)
  }

  /** What a connection of its own is answered. */
  async ask(options?: ClientOptions): Promise<string> {
    return (await this.client(options).outcome).text
  }

  /** Stops it gracefully, and asserts that it ends well. */
  async stop(t: Test): Promise<void> {
    this.signal('SIGTERM')
    t.equal(await this.end(t), 0, 'exit code')
  }

  /** Waits for its end, then asserts that nothing of it runs any more; gives what it ended with. */
  async end(t: Test, limit = patience): Promise<Exit> {
    const code = await within(this.ended, 'the command to end', limit)
    t.strictSame(await leftOf(this), [], 'nothing is left running')
    return code
  }
}

/** A server that is up. It has one kid and any port, unless the arguments say otherwise. */
export async function serve(t: Test, args: readonly string[], options?: RunOptions): Promise<Run> {
  const run = new Run(t, ['--listen', '127.0.0.1:0', '--kids', '1', ...args], options)
  await run.ready()
  return run
}

/** What a command prints that ends well. */
export async function printed(
  t: Test,
  args: readonly string[],
  options?: RunOptions,
): Promise<string> {
  const run = new Run(t, args, options)
  t.equal(await run.end(t), 0, run.stderr)
  return run.stdout
}

/** Runs the command to its refusal: `sentence` is the whole last line without the program's name. */
export async function refused(
  t: Test,
  args: string[],
  code: number,
  sentence: RegExp | string,
): Promise<Run> {
  const run = new Run(t, args)
  t.equal(await run.end(t), code, 'exit code')
  const lines = run.stderr.trimEnd().split('\n')
  const last = lines.at(-1) ?? ''
  t.ok(last.startsWith('preforkd: '), last)
  const said = last.slice('preforkd: '.length)
  if (typeof sentence === 'string') t.equal(said, sentence)
  else t.match(said, sentence)
  t.equal(run.stdout, '', 'nothing is said on standard output')
  t.notMatch(run.stderr, /(src|dist)\/(cli|parent|preforker|options)/, 'no stack trace of ours')
  return run
}

/**
 * The same for tables: it runs `--check` in this process, which saves a start of Node.js for each row. The error has the
 * sentence and the exit code with which the command ends; `refused` shows that it does.
 */
export async function checkRefuses(
  t: Test,
  args: readonly string[],
  exitCode: number,
  sentence: RegExp | string,
): Promise<void> {
  const before = offspring(process.pid)
  const error = await runCommand(['--check', ...args]).catch((error: unknown) => error)
  if (!(error instanceof PreforkdError)) throw error
  t.match(error, { exitCode, message: sentence })
  t.notMatch(error.message, '\n', 'one line')
  t.strictSame(offspring(process.pid), before, 'nothing is left running')
}
