/** Runs the CLI as a user does, and checks afterwards that it left no process behind. */

import { PreforkdError } from 'preforkd'
import type { Test } from 'tap'
import { runCommand } from '../../../src/cli/run-command.js'
import { Client, type ClientOptions } from '../clients/tcp.js'
import { findLeftoverProcesses } from './final-checks.js'
import { childPids, defaultTimeoutMs, withTimeout } from './processes.js'
import { cliPath, type ExitStatus, type StartOptions, TestProcess } from './test-process.js'

export { freePorts } from './addresses.js'
export { fixture, type ReadyLogLine } from './test-process.js'

export interface RunOptions extends StartOptions {
  /** Flags for Node.js itself. */
  readonly flags?: readonly string[]
  /** A script to run instead of the CLI. */
  readonly program?: string
  /** A Node.js binary to use instead of this process's. */
  readonly node?: string
}

export class CliRun extends TestProcess {
  constructor(t: Test, args: readonly string[], options: RunOptions = {}) {
    const { flags = [], program = cliPath, node = process.execPath } = options
    super([node, ...flags, program, ...args], options)
    t.teardown(() => this.killAll())
  }

  /** Connects to the first address in the `ready` log line. */
  client(options?: ClientOptions): Client {
    return new Client(this.address(), options)
  }

  /** Opens a connection, and returns the text that the server sends. */
  async exchange(options?: ClientOptions): Promise<string> {
    return (await this.client(options).outcome).text
  }

  /** Stops the server gracefully, and asserts exit code 0. */
  async stop(t: Test): Promise<void> {
    this.signal('SIGTERM')
    t.equal(await this.end(t), 0, 'exit code')
  }

  /** Waits for the exit, and asserts that no process is left. Returns the exit code or signal. */
  async end(t: Test, timeoutMs = defaultTimeoutMs): Promise<ExitStatus> {
    const code = await withTimeout(this.ended, 'the command to end', timeoutMs)
    t.strictSame(await findLeftoverProcesses(this), [], 'nothing is left running')
    return code
  }
}

/** Starts a server and waits until it is ready. By default it has one kid and an ephemeral port. */
export async function startServer(
  t: Test,
  args: readonly string[],
  options?: RunOptions,
): Promise<CliRun> {
  const run = new CliRun(t, ['--listen', '127.0.0.1:0', '--kids', '1', ...args], options)
  await run.ready()
  return run
}

/** Runs the CLI, asserts exit code 0, and returns its stdout. */
export async function runForStdout(
  t: Test,
  args: readonly string[],
  options?: RunOptions,
): Promise<string> {
  const run = new CliRun(t, args, options)
  t.equal(await run.end(t), 0, run.stderr)
  return run.stdout
}

/**
 * Runs the CLI, and asserts that it fails with `code`. `message` is the last line of stderr without
 * the `preforkd: ` prefix. Unless an option names an address, the server gets an ephemeral port, so
 * that it does not fail because another program has the default one.
 */
export async function assertCliFails(
  t: Test,
  args: readonly string[],
  code: number,
  message: RegExp | string,
  options: RunOptions = {},
): Promise<CliRun> {
  const run = new CliRun(t, args, { ...options, env: { PORT: '0', ...options.env } })
  t.equal(await run.end(t), code, 'exit code')
  const lines = run.stderr.trimEnd().split('\n')
  const lastLine = lines.at(-1) ?? ''
  t.ok(lastLine.startsWith('preforkd: '), lastLine)
  const actual = lastLine.slice('preforkd: '.length)
  if (typeof message === 'string') t.equal(actual, message)
  else t.match(actual, message)
  t.equal(run.stdout, '', 'stdout is empty')
  t.notMatch(run.stderr, /(src|dist)\/(cli|parent|preforker|options)/, 'no stack trace of ours')
  return run
}

/**
 * Like `assertCliFails`, for tables of cases: runs `--check` in this process, which saves a Node.js
 * start per row. The error carries the message and the exit code that the CLI would use.
 */
export async function assertCheckFails(
  t: Test,
  args: readonly string[],
  exitCode: number,
  message: RegExp | string,
): Promise<void> {
  const before = childPids(process.pid)
  const error = await runCommand(['--check', ...args]).catch((error: unknown) => error)
  if (!(error instanceof PreforkdError)) throw error
  t.match(error, { exitCode, message })
  t.notMatch(error.message, '\n', 'one line')
  t.strictSame(childPids(process.pid), before, 'nothing is left running')
}
