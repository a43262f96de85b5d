/** What a row is run in: a directory, a seed, a ledger of who was served, the servers it starts, and the look at them when it is over. */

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
  /** All that is random in the row comes from it. */
  readonly seed: number
  /** From 0 to below 1, the same again from the same seed. */
  readonly random: () => number
  /** Removed when the row is over. */
  readonly directory = realpathSync(mkdtempSync(join(tmpdir(), 'preforkd-fault-')))
  readonly servers: Server[] = []
  readonly clients: Clients = new Ledger()
  /** What the row measured, in milliseconds, beside what the look at its end does. */
  readonly figures: Record<string, number> = {}
  /** How many clients may have failed beside those that counters explain, and why. */
  readonly excuses: { count: number; why: string }[] = []
  /** The handler notes there whom it begins to serve: lines of `ID PID`. */
  readonly #notes = this.path('ledger')
  readonly #ends: (() => unknown)[] = []
  readonly #lastEnds: (() => unknown)[] = []
  /** How long a row may take that can go on for ever. */
  readonly seconds: number
  readonly #column: Column

  constructor(seed: number, column: Column = 'plain', seconds = 20) {
    this.seed = seed
    this.seconds = seconds
    this.#column = column
    this.random = randomFrom(seed)
    // Kids may run as somebody else.
    chmodSync(this.directory, 0o755)
    writeFileSync(this.#notes, '')
    chmodSync(this.#notes, 0o666)
  }

  /** Whom the handler has begun to serve, and in which kid. */
  begun(): [id: number, pid: number][] {
    const lines = readFileSync(this.#notes, 'latin1').split('\n').filter(Boolean)
    return lines.map((line) => line.split(' ').map(Number) as [number, number])
  }

  path(name: string): string {
    return join(this.directory, name)
  }

  /** Starts the library, with our handler unless the options say otherwise; settles once it serves. */
  async serve(options: PreforkerOptions = {}, launch: Omit<Launch, 'args'> = {}): Promise<Server> {
    return up(this.launch({ ...launch, options }))
  }

  /** Starts the command; settles once it serves. */
  async command(args: readonly string[], launch: Omit<Launch, 'options'> = {}): Promise<Server> {
    return up(this.launch({ ...launch, args }))
  }

  /** Starts the library or the command, and waits for nothing. */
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

  /** A command that must end by itself with one of the codes, say why in one sentence, and leave nobody. */
  async refused(
    args: readonly string[],
    codes: readonly number[],
    sentence: RegExp,
    launch: Omit<Launch, 'options'> = {},
  ): Promise<void> {
    const server = this.launch({ ...launch, args: ['--kids', '1', ...args], mayEnd: codes })
    assert.ok(codes.includes((await server.ended) as number), `${server.exit}: ${server.stderr}`)
    const said = server.stderr.split('\n').filter((line) => line.startsWith('preforkd: '))
    assert.equal(said.length, 1, `one sentence: ${server.stderr}`)
    assert.match(said[0] as string, sentence)
    assert.deepEqual(this.left(), [], 'nobody is left')
  }

  /** So many failed clients are as they should be, though no counter has them. */
  excuse(count: number, why: string): void {
    this.excuses.push({ count, why })
  }

  /** To be done when the row is over, whatever became of it: the last first. */
  finally(end: () => unknown): void {
    this.#ends.unshift(end)
  }

  /** The same, but once nothing that the row started runs any more. */
  atLast(end: () => unknown): void {
    this.#lastEnds.unshift(end)
  }

  /** A whole number from `least` to `most`. */
  between(least: number, most: number): number {
    return least + Math.floor(this.random() * (most - least + 1))
  }

  /** Whatever the row started and that runs still, whoever its parent is by now. */
  left(): number[] {
    return this.servers.flatMap((server) => server.left())
  }

  /** Undoes all that is left; after the look. */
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
