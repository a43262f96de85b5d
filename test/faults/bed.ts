/**
 * The environment for one run of a fault row: a temporary directory, a seed, a ledger of clients,
 * and the servers that the row starts.
 */

import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { PreforkerOptions } from 'preforkd'
import { randomFrom } from '../../src/tools/herd/statistics/random.js'
import { Ledger } from '../clients/ledger.js'
import { until } from '../harness/processes.js'
import type { Clients } from './asked.js'
import { type Column, inColumn, usualPlace } from './columns.js'
import { type Launch, Server } from './server.js'

export class Bed {
  /** The seed for all randomness in the row. */
  readonly seed: number
  /** Seeded random numbers in [0, 1). */
  readonly random: () => number
  /** A temporary directory that is removed after the row. */
  readonly directory = realpathSync(mkdtempSync(join(tmpdir(), 'preforkd-fault-')))
  readonly servers: Server[] = []
  readonly clients: Clients = new Ledger()
  /**
   * The row's own measurements, in addition to those of the invariant checks. Durations are in
   * milliseconds.
   */
  readonly figures: Record<string, number> = {}
  /** Expected client failures that the server's counters do not explain, with the reasons. */
  readonly excuses: { count: number; why: string }[] = []
  /** The file to which the handler appends an `ID PID` line when it starts to serve a client. */
  readonly #notes = this.path('ledger')
  readonly #ends: (() => unknown)[] = []
  readonly #lastEnds: (() => unknown)[] = []
  /** The duration of open-ended rows, such as the soak test. */
  readonly seconds: number
  readonly #column: Column

  constructor(seed: number, column: Column = 'plain', seconds = 20) {
    this.seed = seed
    this.seconds = seconds
    this.#column = column
    this.random = randomFrom(seed)
    // Kids may run as a different user.
    chmodSync(this.directory, 0o755)
    writeFileSync(this.#notes, '')
    chmodSync(this.#notes, 0o666)
  }

  /** The clients that the handler has started to serve, each with the pid of its kid. */
  begun(): [id: number, pid: number][] {
    const lines = readFileSync(this.#notes, 'latin1').split('\n').filter(Boolean)
    return lines.map((line) => line.split(' ').map(Number) as [number, number])
  }

  path(name: string): string {
    return join(this.directory, name)
  }

  /**
   * Starts a server through the library API, by default with the fault handler. Resolves once it is
   * ready.
   */
  async serve(options: PreforkerOptions = {}, launch: Omit<Launch, 'args'> = {}): Promise<Server> {
    return up(this.launch({ ...launch, options }))
  }

  /** Starts a server through the CLI. Resolves once it is ready. */
  async command(args: readonly string[], launch: Omit<Launch, 'options'> = {}): Promise<Server> {
    return up(this.launch({ ...launch, args }))
  }

  /** Starts a server through the library or the CLI, without waiting for it. */
  launch(launch: Launch): Server {
    const env = { FAULTS_LEDGER: this.#notes, ...launch.env }
    const whole =
      launch.args === undefined
        ? { ...launch, env, options: withHandler(launch.options ?? {}) }
        : { ...launch, env, args: completed(launch.args) }
    const server = new Server(inColumn(whole, this.#column, this), this.clients)
    this.servers.push(server)
    return server
  }

  /**
   * Asserts that the CLI exits with one of the codes, prints a single error message, and leaves no
   * process behind.
   */
  async refused(
    args: readonly string[],
    codes: readonly number[],
    sentence: RegExp,
    launch: Omit<Launch, 'options'> = {},
  ): Promise<void> {
    const server = this.launch({ ...launch, args: ['--kids', '1', ...args], mayEnd: codes })
    assert.ok(codes.includes((await server.ended) as number), `${server.exit}: ${server.stderr}`)
    const said = server.stderr.split('\n').filter((line) => line.startsWith('preforkd: '))
    assert.equal(said.length, 1, `exactly one error message: ${server.stderr}`)
    assert.match(said[0] as string, sentence)
    assert.deepEqual(this.left(), [], 'no process is left behind')
  }

  /** Declares that `count` client failures are expected, although no counter records them. */
  excuse(count: number, why: string): void {
    this.excuses.push({ count, why })
  }

  /**
   * Registers a cleanup that runs after the row, even if it fails. Cleanups run in reverse order.
   */
  finally(end: () => unknown): void {
    this.#ends.unshift(end)
  }

  /** Registers a cleanup that runs once all the row's processes have exited. */
  atLast(end: () => unknown): void {
    this.#lastEnds.unshift(end)
  }

  /** A seeded random integer from `min` to `max`, inclusive. */
  between(least: number, most: number): number {
    return least + Math.floor(this.random() * (most - least + 1))
  }

  /** The pids of the row's processes that are still running, including orphans. */
  left(): number[] {
    return this.servers.flatMap((server) => server.left())
  }

  /** Kills and removes everything that is left. Call it after the invariant checks. */
  async clear(): Promise<void> {
    for (const end of this.#ends) await end()
    for (const server of this.servers) {
      await server.dropClients()
      server.killAll()
    }
    await until(() => this.left().length === 0, 'what was killed to be gone')
    for (const end of this.#lastEnds) await end()
    rmSync(this.directory, { recursive: true, force: true })
  }
}

async function up(server: Server): Promise<Server> {
  await server.ready()
  return server
}

const ourHandler = fileURLToPath(new URL('./handler.js', import.meta.url))

function withHandler(options: PreforkerOptions): PreforkerOptions {
  const { handler, program, kid, server } = options
  const own = [handler, program, kid, server].some((each) => each !== undefined)
  const usual = { logLevel: 'debug', listen: usualPlace } as const
  return { ...usual, ...(own ? {} : { handler: ourHandler }), ...options }
}

function completed(args: readonly string[]): string[] {
  const has = (...flags: string[]) => args.some((arg) => flags.includes(arg.split('=')[0] ?? ''))
  return [
    ...(has('--listen', '--config') ? [] : ['--listen', usualPlace]),
    ...(has('--handler', '--kid', '--program', '--server', '--config')
      ? []
      : ['--handler', ourHandler]),
    ...args,
  ]
}
