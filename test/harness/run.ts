/** Runs the command as a user does, and sees at its end that it left nothing running. */

import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { createServer } from 'node:net'
import { fileURLToPath } from 'node:url'
import { PreforkdError } from 'preforkd'
import type { Test } from 'tap'
import { runCommand } from '../../src/cli/run-command.js'
import type { SocketAddress } from '../../src/options/listen-address.js'
import { Client, type ClientOptions } from '../clients/tcp.js'
import { isAlive, offspring, patience, until, withEnvironment, within } from './processes.js'

const command = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))

/** The path of a file under test/fixtures. */
export function fixture(path: string): string {
  return fileURLToPath(new URL(`../fixtures/${path}`, import.meta.url))
}

export interface RunOptions {
  readonly env?: Record<string, string>
  readonly cwd?: string
  /** Runs as this user and group instead of ours. */
  readonly uid?: number
  /** Starts it with this descriptor open, as a careless program might. */
  readonly stray?: number
  /** Descriptors that it inherits: their numbers there, and here. */
  readonly inherits?: Readonly<Record<number, number>>
  /** Flags of Node.js itself. */
  readonly flags?: readonly string[]
  /** Another program than the command. */
  readonly program?: string
  /** Another Node.js than that of this process. */
  readonly node?: string
}

export interface Ready {
  readonly addresses: string[]
  readonly kids: number
  readonly pid: number
  readonly msg: string
}

export class Run {
  readonly process: ChildProcess
  stdout = ''
  stderr = ''
  /** Its exit code, or the signal that ended it. */
  readonly ended: Promise<number | NodeJS.Signals | null>
  readonly #mark = `PREFORKD_TEST_RUN=${randomUUID()}`

  constructor(
    t: Test,
    args: readonly string[],
    {
      env = {},
      cwd,
      uid,
      stray,
      inherits = {},
      flags = [],
      program = command,
      node = process.execPath,
    }: RunOptions = {},
  ) {
    const [name = '', value = ''] = this.#mark.split('=')
    const stdio: StdioOptions = ['ignore', 'pipe', 'pipe']
    // What is passed over is closed in the new process.
    if (stray !== undefined) stdio[stray] = 0
    for (const [there, here] of Object.entries(inherits)) stdio[Number(there)] = here
    for (let fd = 0; fd < stdio.length; fd++) stdio[fd] ??= 'ignore'
    this.process = spawn(node, [...flags, program, ...args], {
      stdio,
      env: { PATH: process.env.PATH, [name]: value, ...env },
      ...(cwd === undefined ? {} : { cwd }),
      ...(uid === undefined ? {} : { uid, gid: uid }),
    })
    this.process.stdout?.setEncoding('utf8').on('data', (text) => {
      this.stdout += text
    })
    this.process.stderr?.setEncoding('utf8').on('data', (text) => {
      this.stderr += text
    })
    this.ended = new Promise((resolve) => {
      this.process.once('close', (code, signal) => resolve(signal ?? code))
    })
    t.teardown(() => {
      for (const pid of this.left()) process.kill(pid, 'SIGKILL')
    })
  }

  get pid(): number {
    return this.process.pid as number
  }

  /** The kids it has now. */
  get kids(): number[] {
    return offspring(this.pid)
  }

  /** Whatever of it runs still, whoever its parent is by now: found by a variable in its environment. */
  left(): number[] {
    return withEnvironment(this.#mark)
  }

  /** The log so far, a record a line; lines that are no JSON are left out. */
  get log(): ({ level: number; msg: string } & Record<string, unknown>)[] {
    return this.stderr
      .split('\n')
      .filter((line) => line.startsWith('{') && line.endsWith('}'))
      .map((line) => JSON.parse(line))
  }

  /** The messages of the log that match. */
  lines(pattern: RegExp): string[] {
    return this.log.map(({ msg }) => msg).filter((msg) => pattern.test(msg))
  }

  /** Settles once it has logged so many such lines; gives the last of them. */
  async logged(pattern: RegExp, count = 1): Promise<Record<string, unknown>> {
    const found = () => this.log.filter(({ msg }) => pattern.test(msg))[count - 1]
    await until(() => found() !== undefined || !isAlive(this.pid), `a log line like ${pattern}`)
    const line = found()
    if (line === undefined)
      throw new Error(`it has ended without a line like ${pattern}: ${this.stderr}`)
    return line
  }

  /** Settles once it is up. */
  async ready(): Promise<Ready> {
    return (await this.logged(/^ready: /)) as unknown as Ready
  }

  /** A connection to the first address of the ready line. */
  client(options?: ClientOptions): Client {
    const ready = this.log.find(({ msg }) => msg.startsWith('ready: '))
    return new Client(parse((ready?.addresses as string[] | undefined)?.[0]), options)
  }

  /** What a connection of its own is answered. */
  async ask(options?: ClientOptions): Promise<string> {
    return (await this.client(options).outcome).text
  }

  signal(name: NodeJS.Signals): void {
    this.process.kill(name)
  }

  /** Stops it gracefully, and asserts that it ends well. */
  async stop(t: Test): Promise<void> {
    this.signal('SIGTERM')
    t.equal(await this.end(t), 0, 'exit code')
  }

  /** Waits for its end, then asserts that nothing of it runs any more; gives what it ended with. */
  async end(t: Test, limit = patience): Promise<number | NodeJS.Signals | null> {
    const code = await within(this.ended, 'the command to end', limit)
    await until(() => this.left().length === 0, 'its kids to end').catch(() => {})
    t.strictSame(this.left(), [], 'nothing is left running')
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

/** The first of so many free ports in a row, outside the range from which the system gives them to others. */
export async function freePorts(count = 1): Promise<number> {
  for (let first = 20_000 + (process.pid % 500) * 20; first < 32_000; first += count) {
    const ports = Array.from({ length: count }, (_, i) => isFree(first + i))
    if ((await Promise.all(ports)).every(Boolean)) return first
  }
  throw new Error(`no ${count} free ports in a row`)
}

/** Whether nobody listens on a port. */
async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  const free = new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false)).once('listening', () => resolve(true))
  })
  server.listen(port, '127.0.0.1')
  const is = await free
  if (is) await new Promise((resolve) => server.close(resolve))
  return is
}

function parse(address: string | undefined): SocketAddress {
  const [, host = '', port = ''] = /^(.*):(\d+)$/.exec(address ?? '') ?? []
  return { kind: 'tcp', name: '', host, port: Number(port) }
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
