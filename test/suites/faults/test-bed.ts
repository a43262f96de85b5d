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
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { Ledger } from '../../support/clients/ledger.js'
import { waitUntil } from '../../support/harness/processes.js'
import { adaptToColumn, type Column, defaultAddress } from './columns.js'
import type { ClientLedger } from './fault-client.js'
import { type LaunchOptions, Server } from './server.js'

export class TestBed {
  /** The seed for all randomness in the row. */
  readonly seed: number
  /** Seeded random numbers in [0, 1). */
  readonly random: () => number
  /** A temporary directory that is removed after the row. */
  readonly directory = realpathSync(mkdtempSync(join(tmpdir(), 'preforkd-fault-')))
  readonly servers: Server[] = []
  readonly clients: ClientLedger = new Ledger()
  /**
   * The row's own measurements, in addition to those of the invariant checks. Durations are in
   * milliseconds.
   */
  readonly figures: Record<string, number> = {}
  /** Expected client failures that the server's counters do not explain, with the reasons. */
  readonly expectedFailures: { count: number; why: string }[] = []
  /** The file to which the handler appends an `ID PID` line when it starts to serve a client. */
  readonly #servedLogPath = this.path('ledger')
  readonly #cleanups: (() => unknown)[] = []
  readonly #finalCleanups: (() => unknown)[] = []
  /** The duration of open-ended rows, such as the soak test. */
  readonly seconds: number
  readonly #column: Column

  constructor(seed: number, column: Column = 'plain', seconds = 20) {
    this.seed = seed
    this.seconds = seconds
    this.#column = column
    this.random = seededRandom(seed)
    // Kids may run as a different user.
    chmodSync(this.directory, 0o755)
    writeFileSync(this.#servedLogPath, '')
    chmodSync(this.#servedLogPath, 0o666)
  }

  /** The clients that the handler has started to serve, each with the pid of its kid. */
  servedClients(): [id: number, pid: number][] {
    const lines = readFileSync(this.#servedLogPath, 'latin1').split('\n').filter(Boolean)
    return lines.map((line) => line.split(' ').map(Number) as [number, number])
  }

  path(name: string): string {
    return join(this.directory, name)
  }

  /**
   * Starts a server through the library API, by default with the fault handler. Resolves once it is
   * ready.
   */
  async serve(
    options: PreforkerOptions = {},
    launch: Omit<LaunchOptions, 'args'> = {},
  ): Promise<Server> {
    return whenReady(this.launch({ ...launch, options }))
  }

  /** Starts a server through the CLI. Resolves once it is ready. */
  async startCli(
    args: readonly string[],
    launch: Omit<LaunchOptions, 'options'> = {},
  ): Promise<Server> {
    return whenReady(this.launch({ ...launch, args }))
  }

  /** Starts a server through the library or the CLI, without waiting for it. */
  launch(launch: LaunchOptions): Server {
    const env = { FAULTS_LEDGER: this.#servedLogPath, ...launch.env }
    const fullLaunch =
      launch.args === undefined
        ? { ...launch, env, options: withDefaultOptions(launch.options ?? {}) }
        : { ...launch, env, args: withDefaultFlags(launch.args) }
    const server = new Server(adaptToColumn(fullLaunch, this.#column, this), this.clients)
    this.servers.push(server)
    return server
  }

  /**
   * Asserts that the CLI exits with one of the codes, prints a single error message, and leaves no
   * process behind.
   */
  async assertStartFails(
    args: readonly string[],
    codes: readonly number[],
    message: RegExp,
    launch: Omit<LaunchOptions, 'options'> = {},
  ): Promise<void> {
    const server = this.launch({ ...launch, args: ['--kids', '1', ...args], allowedExits: codes })
    assert.ok(codes.includes((await server.ended) as number), `${server.exit}: ${server.stderr}`)
    const errorLines = server.stderr.split('\n').filter((line) => line.startsWith('preforkd: '))
    assert.equal(errorLines.length, 1, `exactly one error message: ${server.stderr}`)
    assert.match(errorLines[0] as string, message)
    assert.deepEqual(this.livePids(), [], 'no process is left behind')
  }

  /** Declares that `count` client failures are expected, although no counter records them. */
  expectFailures(count: number, reason: string): void {
    this.expectedFailures.push({ count, why: reason })
  }

  /**
   * Registers a cleanup that runs after the row, even if it fails. Cleanups run in reverse order.
   */
  finally(cleanup: () => unknown): void {
    this.#cleanups.unshift(cleanup)
  }

  /** Registers a cleanup that runs once all the row's processes have exited. */
  afterProcessesExit(cleanup: () => unknown): void {
    this.#finalCleanups.unshift(cleanup)
  }

  /** A seeded random integer from `min` to `max`, inclusive. */
  randomInt(min: number, max: number): number {
    return min + Math.floor(this.random() * (max - min + 1))
  }

  /** The pids of the row's processes that are still running, including orphans. */
  livePids(): number[] {
    return this.servers.flatMap((server) => server.livePids())
  }

  /** Kills and removes everything that is left. Call it after the invariant checks. */
  async cleanUp(): Promise<void> {
    for (const cleanup of this.#cleanups) await cleanup()
    for (const server of this.servers) {
      await server.dropClients()
      server.killAll()
    }
    await waitUntil(() => this.livePids().length === 0, 'what was killed to be gone')
    for (const cleanup of this.#finalCleanups) await cleanup()
    rmSync(this.directory, { recursive: true, force: true })
  }
}

async function whenReady(server: Server): Promise<Server> {
  await server.ready()
  return server
}

const faultHandlerPath = fileURLToPath(new URL('./handler.js', import.meta.url))

function withDefaultOptions(options: PreforkerOptions): PreforkerOptions {
  const { app, handler, program, kid, server } = options
  const hasOwnHandler = [app, handler, program, kid, server].some((each) => each !== undefined)
  const defaults = { logLevel: 'debug', listen: defaultAddress } as const
  return { ...defaults, ...(hasOwnHandler ? {} : { handler: faultHandlerPath }), ...options }
}

function withDefaultFlags(args: readonly string[]): string[] {
  const hasFlag = (...flags: string[]) =>
    args.some((arg) => flags.includes(arg.split('=')[0] ?? ''))
  return [
    ...(hasFlag('--listen', '--config') ? [] : ['--listen', defaultAddress]),
    ...(hasFlag('--handler', '--kid', '--program', '--server', '--config')
      ? []
      : ['--handler', faultHandlerPath]),
    ...args,
  ]
}
