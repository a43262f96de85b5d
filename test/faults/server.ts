/**
 * Starts, observes, controls and stops the server of a fault test. It runs in its own process,
 * through the library or the CLI.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { PreforkerEvents, PreforkerOptions, ServerStatus } from 'preforkd'
import type { Place } from '../clients/tcp.js'
import { lasting } from '../harness/at-the-end.js'
import { isAlive, isHeir, until, within } from '../harness/processes.js'
import { command, type Exit, Started } from '../harness/started.js'
import { Asked, type AskedOptions, type Clients } from './asked.js'
import { type Change, changes, complete } from './meanwhile.js'

const library = fileURLToPath(new URL('./server-process.js', import.meta.url))
const heirWaits = new URL('./heir-waits.js', import.meta.url).href

/** How to start a server. */
export interface Launch {
  /** Options for the library. Set `args` instead to use the CLI. */
  readonly options?: PreforkerOptions
  readonly args?: readonly string[]
  /**
   * A wrapper command such as strace, prlimit or setpriv. It must exec the parent instead of
   * forking it.
   */
  readonly prefix?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  /**
   * Events to record in addition to the default ones. 'order', 'done' and 'round' fire for every
   * connection.
   */
  readonly tell?: readonly (keyof PreforkerEvents)[]
  /**
   * The exit codes or signals with which the server may exit by itself. By default it must survive
   * the row.
   */
  readonly mayEnd?: readonly (number | NodeJS.Signals)[]
  /** The row leaves connections or orders that will never finish. */
  readonly unfinished?: boolean
  /** Skip the check that the server still serves clients after the row. */
  readonly outOfService?: boolean
  /** Clients connect with TLS. */
  readonly secure?: boolean
  /** A reload or upgrade that starts with the first client. */
  readonly meanwhile?: Change
  /** The new parent of an upgrade waits until this file exists. */
  readonly gate?: string
}

/**
 * The parent's longest event loop stalls in milliseconds: `largest` in turns without a spawn, and
 * `spawning` in turns with one.
 */
export interface Stalls {
  readonly largest: number
  readonly spawning: number
}

export type Status = ServerStatus & { readonly descriptors: number; readonly stalls: Stalls }

/** The last message of a library server. `extra` lists the leaked file descriptors. */
export interface End {
  readonly status: ServerStatus
  readonly extra: readonly string[]
  readonly stalls: Stalls
}

export type Told<Name extends keyof PreforkerEvents> = {
  readonly at: number
} & (PreforkerEvents[Name] extends [infer What] ? What : unknown)

/** How long to wait after the process exits: for stderr to close, and for its IPC messages. */
const hearFor = 500
const tellFor = 10_000

export class Server extends Started {
  readonly launch: Launch
  /** The row has ended, so background load must stop. */
  isOver = false
  /**
   * Resolves when the first process has exited and its output has been read. A new parent may still
   * be running.
   */
  override readonly ended: Promise<Exit>
  end: End | undefined
  readonly #ledger: Clients
  /** Clients whose connections are still open. */
  readonly #open = new Set<Asked>()
  readonly #events: { event: string; at: number; told: object }[] = []
  readonly #asked = new Map<number, (answer: { value?: unknown; error?: string }) => void>()
  #hasBegun = false
  #questions = 0

  constructor(launch: Launch, ledger: Clients) {
    const { options, args, prefix = [], env, cwd, tell = [], gate } = launch
    const waits = gate === undefined ? [] : ['--import', heirWaits]
    const program =
      args === undefined ? [library, JSON.stringify({ options, tell })] : [command, ...args]
    super([...prefix, process.execPath, ...waits, ...program], {
      env: { ...env, FAULTS_GATE: gate },
      cwd,
      inherits: args === undefined ? { 3: 'ipc' } : {},
    })
    this.launch = launch
    this.#ledger = ledger
    this.process.on('message', (message) => this.#onMessage(message as Message))
    const closed = new Promise((resolve) => this.process.once('close', resolve))
    const disconnected = this.isLibrary
      ? new Promise((resolve) => this.process.once('disconnect', resolve))
      : Promise.resolve()
    this.ended = once(this.process, 'exit').then(async () => {
      // Output may still be in flight. A surviving process can hold stderr open forever, so wait
      // only briefly for it. No other process has the IPC channel, so wait longer for that.
      const heard = within(closed, 'stderr to close', hearFor)
      const told = within(disconnected, 'the IPC channel to close', tellFor)
      await Promise.allSettled([heard, told])
      return this.exit as Exit
    })
    this.ended.catch(() => {})
  }

  /** Whether this is a library server, which can report its status. */
  get isLibrary(): boolean {
    return this.launch.args === undefined
  }

  /** The parent's pid. After an upgrade, that of the last parent that became ready. */
  override get pid(): number {
    return Number(/pid (\d+)/.exec(this.lines(/^ready: /).at(-1) ?? '')?.[1] ?? super.pid)
  }

  /** The pids of the current kids, according to /proc. */
  override get kids(): number[] {
    return super.kids.filter((pid) => !isHeir(pid))
  }

  /**
   * The listen address. Every client calls this, so it also starts the concurrent reload or
   * upgrade.
   */
  override address(listener = 0): Place {
    this.#beginChange()
    return { ...super.address(listener), secure: this.launch.secure ?? false }
  }

  /**
   * Opens a connection that sends `command` to the handler (see handler.js). Without a command the
   * handler just responds.
   */
  client(what = '', options: AskedOptions = {}): Asked {
    const client = new Asked(this.address(options.listener), this.#ledger, what, options)
    this.#open.add(client)
    void client.ended.then(() => this.#open.delete(client))
    return client
  }

  /** Sends clients one at a time until one is served, or the timeout expires. */
  servesAgain(limit: number): Promise<void> {
    return until(async () => (await this.client().ended) === 'ok', 'a client to be served', limit)
  }

  /** Waits until a kid holds a connection, and returns its pid. */
  async busyKid(): Promise<number> {
    const { kids } = await this.statusIs(({ states }) => states.busy === 1, 'a busy kid')
    return kids.find(({ held }) => held === 1)?.pid as number
  }

  /**
   * Waits until no connection is open, and asserts that the original kids are all still running.
   */
  async hasKept(kids: readonly number[]): Promise<void> {
    const { counters } = await this.statusIs(
      ({ counters }) => counters.held === 0,
      'no open connections',
    )
    assert.deepEqual([counters.deaths, counters.kills, counters.lost], [0, {}, 0])
    assert.deepEqual(this.kids, kids)
  }

  /** Closes all clients that are still open. */
  async dropClients(): Promise<void> {
    for (const client of this.#open) await client.drop()
  }

  /** The events of this name that the library server has emitted so far. */
  events<Name extends keyof PreforkerEvents>(name: Name): Told<Name>[] {
    return this.#events
      .filter(({ event }) => event === name)
      .map(({ at, told }) => ({ at, ...told }) as unknown as Told<Name>)
  }

  /** Waits until `count` events of this name match, including past ones, and returns the last. */
  async event<Name extends keyof PreforkerEvents>(
    name: Name,
    matches: (told: Told<Name>) => boolean = () => true,
    count = 1,
    limit?: number,
  ): Promise<Told<Name>> {
    const found = () => this.events(name).filter(matches)
    await until(() => found().length >= count, `${count} events '${name}'`, limit)
    return found()[count - 1] as Told<Name>
  }

  /** The server's status and counters. Library servers only. */
  status(): Promise<Status> {
    return this.ask('status') as Promise<Status>
  }

  /** Polls until the status satisfies the predicate, and returns it. */
  async statusIs(wanted: (status: Status) => boolean, what: string): Promise<Status> {
    let status: Status | undefined
    const unwanted = async () => {
      status = await this.status()
      return wanted(status) ? [] : [JSON.stringify(status)]
    }
    const [last] = await lasting(unwanted, 10_000)
    if (last !== undefined) throw new Error(`timed out waiting for ${what}: ${last}`)
    return status as Status
  }

  /** Sends a command to a library server: see server-process.js. */
  ask(
    deed: 'status' | 'stop' | 'reload' | 'resize' | 'hold',
    argument?: unknown,
  ): Promise<unknown> {
    const number = ++this.#questions
    const answer = new Promise<unknown>((resolve, reject) => {
      this.#asked.set(number, ({ value, error }) =>
        error === undefined ? resolve(value) : reject(new Error(error)),
      )
      this.process.send({ number, deed, argument }, (error) => {
        if (error) reject(new Error(`the server cannot be asked for '${deed}': ${error.message}`))
      })
    })
    return within(answer, `the server's answer to '${deed}'`, 40_000)
  }

  override signal(name: NodeJS.Signals): void {
    process.kill(this.pid, name)
  }

  /** Whether the current parent, original or upgraded, is running. */
  get runs(): boolean {
    return isAlive(this.pid)
  }

  #beginChange(): void {
    const { meanwhile } = this.launch
    if (meanwhile === undefined || this.#hasBegun || !this.runs) return
    this.#hasBegun = true
    this.signal(changes[meanwhile].signal)
  }

  /** Called after the row: lets the concurrent reload or upgrade finish, and waits for it. */
  async completeChange(): Promise<void> {
    const { meanwhile, gate } = this.launch
    if (meanwhile === undefined) return
    this.#beginChange()
    if (gate !== undefined) writeFileSync(gate, '')
    await complete(this, meanwhile)
    if (meanwhile === 'upgrade') await within(this.ended, 'the old parent to end')
  }

  /** Stops the server and waits for its process to exit. */
  async stop(graceful = true): Promise<void> {
    // The process may exit before it replies. After an upgrade there is no IPC channel, so use a
    // signal.
    if (this.isLibrary && this.exit === undefined) void this.ask('stop', graceful).catch(() => {})
    else this.signal(graceful ? 'SIGTERM' : 'SIGINT')
    await within(this.ended, 'the server to end', 40_000)
    await until(() => !this.runs, 'the last parent to end')
  }

  #onMessage(message: Message): void {
    if ('event' in message) this.#events.push(message)
    else if ('end' in message) this.end = message.end
    else this.#asked.get(message.number)?.(message)
  }
}

type Message =
  | { event: string; at: number; told: object }
  | { end: End }
  | { number: number; value?: unknown; error?: string }
