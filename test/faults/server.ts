/** A server of a row in a process of its own: the library, or the command; started, watched, asked, and ended. */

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

/** How a server is started. */
export interface Launch {
  /** Options of the library; or else `args` of the command. */
  readonly options?: PreforkerOptions
  readonly args?: readonly string[]
  /** What stands before `node` on the command line: strace, prlimit, setpriv. It must become the parent, not start it. */
  readonly prefix?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  /** Events to hear of beside the usual: 'order', 'done', 'round' come for each connection. */
  readonly tell?: readonly (keyof PreforkerEvents)[]
  /** Exit codes, or signals, with which it may end by itself; without any it must live until the row is over. */
  readonly mayEnd?: readonly (number | NodeJS.Signals)[]
  /** Connections or orders are left that nobody will end. */
  readonly unfinished?: boolean
  /** When the row is over nobody can be served. */
  readonly outOfService?: boolean
  /** Its clients speak TLS. */
  readonly secure?: boolean
  /** Begins with the first client. */
  readonly meanwhile?: Change
  /** The new parent of an upgrade waits for this file. */
  readonly gate?: string
}

/** How the loop of the parent was held up, in milliseconds: in turns without a spawn, and with one. */
export interface Stalls {
  readonly largest: number
  readonly spawning: number
}

export type Status = ServerStatus & { readonly descriptors: number; readonly stalls: Stalls }

/** What the library's process says last: `extra` are descriptors that were not open before it began. */
export interface End {
  readonly status: ServerStatus
  readonly extra: readonly string[]
  readonly stalls: Stalls
}

export type Told<Name extends keyof PreforkerEvents> = {
  readonly at: number
} & (PreforkerEvents[Name] extends [infer What] ? What : unknown)

/** Milliseconds for standard error to end after its process, and for its messages to have come. */
const hearFor = 500
const tellFor = 10_000

export class Server extends Started {
  readonly launch: Launch
  /** The row is over: nobody should come any more. */
  isOver = false
  /** Settles when its first process has ended and was heard out, though an heir may live on. */
  override readonly ended: Promise<Exit>
  end: End | undefined
  readonly #ledger: Clients
  /** Clients that have no end yet. */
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
      // What it said last may still be on its way; who lives on and has standard error from it may never close it, but
      // nobody else has its messages, so those are not given up so soon.
      const heard = within(closed, 'its last words', hearFor)
      const told = within(disconnected, 'its last messages', tellFor)
      await Promise.allSettled([heard, told])
      return this.exit as Exit
    })
    this.ended.catch(() => {})
  }

  /** Whether it is the library, which can be asked for its status. */
  get isLibrary(): boolean {
    return this.launch.args === undefined
  }

  /** The parent's pid: after an upgrade that of the last one that was ready. */
  override get pid(): number {
    return Number(/pid (\d+)/.exec(this.lines(/^ready: /).at(-1) ?? '')?.[1] ?? super.pid)
  }

  /** The pids of its kids now, as the system has them. */
  override get kids(): number[] {
    return super.kids.filter((pid) => !isHeir(pid))
  }

  /** Where it listens: asked for each client. */
  override address(listener = 0): Place {
    this.#beginChange()
    return { ...super.address(listener), secure: this.launch.secure ?? false }
  }

  /** A new connection: `what` the handler is to do with it (see handler.js), which by default is to answer. */
  client(what = '', options: AskedOptions = {}): Asked {
    const client = new Asked(this.address(options.listener), this.#ledger, what, options)
    this.#open.add(client)
    void client.ended.then(() => this.#open.delete(client))
    return client
  }

  /** Clients come one by one until one is served, for so many milliseconds at most. */
  servesAgain(limit: number): Promise<void> {
    return until(async () => (await this.client().ended) === 'ok', 'a client to be served', limit)
  }

  /** The pid of the kid that holds a connection; settles once there is one. */
  async busyKid(): Promise<number> {
    const { kids } = await this.statusIs(({ states }) => states.busy === 1, 'a busy kid')
    return kids.find(({ held }) => held === 1)?.pid as number
  }

  /** Asserts that the same kids are there as at the beginning, and hold nothing. */
  async hasKept(kids: readonly number[]): Promise<void> {
    const { counters } = await this.statusIs(({ counters }) => counters.held === 0, 'rest')
    assert.deepEqual([counters.deaths, counters.kills, counters.lost], [0, {}, 0])
    assert.deepEqual(this.kids, kids)
  }

  /** Drops the clients that have no end yet. */
  async dropClients(): Promise<void> {
    for (const client of this.#open) await client.drop()
  }

  /** What the library has told so far under a name. */
  events<Name extends keyof PreforkerEvents>(name: Name): Told<Name>[] {
    return this.#events
      .filter(({ event }) => event === name)
      .map(({ at, told }) => ({ at, ...told }) as unknown as Told<Name>)
  }

  /** Settles once so many events of a name match; those of the past count. */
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

  /** The scoreboard and the counters, of the library only. */
  status(): Promise<Status> {
    return this.ask('status') as Promise<Status>
  }

  /** Settles once the status is as wanted; gives it. */
  async statusIs(wanted: (status: Status) => boolean, what: string): Promise<Status> {
    let status: Status | undefined
    const unwanted = async () => {
      status = await this.status()
      return wanted(status) ? [] : [JSON.stringify(status)]
    }
    const [last] = await lasting(unwanted, 10_000)
    if (last !== undefined) throw new Error(`waited in vain for ${what}: ${last}`)
    return status as Status
  }

  /** Has the library do something: see server-process.js. */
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

  /** Whether its parent, or an heir, is there. */
  get runs(): boolean {
    return isAlive(this.pid)
  }

  #beginChange(): void {
    const { meanwhile } = this.launch
    if (meanwhile === undefined || this.#hasBegun || !this.runs) return
    this.#hasBegun = true
    this.signal(changes[meanwhile].signal)
  }

  /** The row is over: settles when the server has also done what it does meanwhile. */
  async completeChange(): Promise<void> {
    const { meanwhile, gate } = this.launch
    if (meanwhile === undefined) return
    this.#beginChange()
    if (gate !== undefined) writeFileSync(gate, '')
    await complete(this, meanwhile)
    if (meanwhile === 'upgrade') await within(this.ended, 'the old parent to end')
  }

  /** Stops it, and waits until its process has ended. */
  async stop(graceful = true): Promise<void> {
    // The process may end before its answer is heard. After an upgrade the server is another one, which nobody can ask.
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
