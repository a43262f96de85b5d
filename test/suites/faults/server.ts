/**
 * Starts, observes, controls and stops the server of a fault test. It runs in its own process,
 * through the library or the CLI.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { PreforkerEvents, PreforkerOptions, ServerStatus } from 'preforkd'
import type { Endpoint } from '../../support/clients/tcp.js'
import { pollUntilEmpty } from '../../support/harness/final-checks.js'
import { isAlive, isNewParent, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { cliPath, type ExitStatus, TestProcess } from '../../support/harness/test-process.js'
import { type ConcurrentChange, concurrentChanges, waitForChange } from './concurrent-change.js'
import { type ClientLedger, FaultClient, type FaultClientOptions } from './fault-client.js'

const libraryScript = fileURLToPath(new URL('./server-process.js', import.meta.url))
const holdNewParentPreload = new URL('./heir-waits.js', import.meta.url).href

/** How to start a server. */
export interface LaunchOptions {
  /** Options for the library. Set `args` instead to use the CLI. */
  readonly options?: PreforkerOptions
  readonly args?: readonly string[]
  /**
   * A wrapper command such as strace, prlimit or setpriv. It must exec the parent instead of
   * forking it.
   */
  readonly prefix?: readonly string[]
  /** Node.js flags for the parent. */
  readonly nodeFlags?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  /**
   * Events to record in addition to the default ones. 'order', 'done' and 'round' fire for every
   * connection.
   */
  readonly extraEvents?: readonly (keyof PreforkerEvents)[]
  /**
   * The exit codes or signals with which the server may exit by itself. By default it must survive
   * the row.
   */
  readonly allowedExits?: readonly (number | NodeJS.Signals)[]
  /** The row leaves connections or orders that will never finish. */
  readonly unfinished?: boolean
  /** Skip the check that the server still serves clients after the row. */
  readonly outOfService?: boolean
  /** Clients connect with TLS. */
  readonly secure?: boolean
  /** A reload or upgrade that starts with the first client. */
  readonly concurrentChange?: ConcurrentChange
  /** The new parent of an upgrade waits until this file exists. */
  readonly gateFile?: string
}

/**
 * The parent's longest event loop stalls in milliseconds: `largest` in turns without a spawn, and
 * `spawning` in turns with one.
 */
export interface EventLoopStalls {
  readonly largest: number
  readonly spawning: number
}

export type Status = ServerStatus & {
  readonly descriptors: number
  readonly stalls: EventLoopStalls
}

/** The last message of a library server. `extra` lists the leaked file descriptors. */
export interface FinalReport {
  readonly status: ServerStatus
  readonly extra: readonly string[]
  readonly stalls: EventLoopStalls
}

export type RecordedEvent<Name extends keyof PreforkerEvents> = {
  readonly at: number
} & (PreforkerEvents[Name] extends [infer Payload] ? Payload : unknown)

/** How long to wait after the process exits: for stderr to close, and for its IPC messages. */
const stderrWaitMs = 500
const ipcWaitMs = 10_000

export class Server extends TestProcess {
  readonly launch: LaunchOptions
  /** The row has ended, so background load must stop. */
  isOver = false
  /**
   * Resolves when the first process has exited and its output has been read. A new parent may still
   * be running.
   */
  override readonly ended: Promise<ExitStatus>
  end: FinalReport | undefined
  readonly #ledger: ClientLedger
  /** Clients whose connections are still open. */
  readonly #openClients = new Set<FaultClient>()
  readonly #events: { event: string; at: number; told: object }[] = []
  readonly #pendingReplies = new Map<
    number,
    (answer: { value?: unknown; error?: string }) => void
  >()
  #changeStarted = false
  #requestCount = 0

  constructor(launch: LaunchOptions, ledger: ClientLedger) {
    const { options, args, prefix = [], nodeFlags = [], env, cwd, gateFile } = launch
    const preloadFlags = gateFile === undefined ? [] : ['--import', holdNewParentPreload]
    const program =
      args === undefined
        ? [libraryScript, JSON.stringify({ options, tell: launch.extraEvents ?? [] })]
        : [cliPath, ...args]
    super([...prefix, process.execPath, ...nodeFlags, ...preloadFlags, ...program], {
      env: { ...env, FAULTS_GATE: gateFile },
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
      const stderrClosed = withTimeout(closed, 'stderr to close', stderrWaitMs)
      const ipcClosed = withTimeout(disconnected, 'the IPC channel to close', ipcWaitMs)
      await Promise.allSettled([stderrClosed, ipcClosed])
      return this.exit as ExitStatus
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
    return super.kids.filter((pid) => !isNewParent(pid))
  }

  /**
   * The listen address. Every client calls this, so it also starts the concurrent reload or
   * upgrade.
   */
  override address(listener = 0): Endpoint {
    this.#beginChange()
    return { ...super.address(listener), secure: this.launch.secure ?? false }
  }

  /**
   * Opens a connection that sends `command` to the handler (see handler.js). Without a command the
   * handler just responds.
   */
  client(command = '', options: FaultClientOptions = {}): FaultClient {
    const client = new FaultClient(this.address(options.listener), this.#ledger, command, options)
    this.#openClients.add(client)
    void client.ended.then(() => this.#openClients.delete(client))
    return client
  }

  /** Sends clients one at a time until one is served, or the timeout expires. */
  waitUntilServing(timeoutMs: number): Promise<void> {
    return waitUntil(
      async () => (await this.client().ended) === 'ok',
      'a client to be served',
      timeoutMs,
    )
  }

  /** Waits until a kid holds a connection, and returns its pid. */
  async busyKid(): Promise<number> {
    const { kids } = await this.waitForStatus(({ states }) => states.busy === 1, 'a busy kid')
    return kids.find(({ held }) => held === 1)?.pid as number
  }

  /**
   * Waits until no connection is open, and asserts that the original kids are all still running.
   */
  async assertKidsSurvived(kids: readonly number[]): Promise<void> {
    const { counters } = await this.waitForStatus(
      ({ counters }) => counters.held === 0,
      'no open connections',
    )
    assert.deepEqual([counters.deaths, counters.kills, counters.lost], [0, {}, 0])
    assert.deepEqual(this.kids, kids)
  }

  /** Closes all clients that are still open. */
  async dropClients(): Promise<void> {
    for (const client of this.#openClients) await client.drop()
  }

  /** The events of this name that the library server has emitted so far. */
  events<Name extends keyof PreforkerEvents>(name: Name): RecordedEvent<Name>[] {
    return this.#events
      .filter(({ event }) => event === name)
      .map(({ at, told }) => ({ at, ...told }) as unknown as RecordedEvent<Name>)
  }

  /** Waits until `count` events of this name match, including past ones, and returns the last. */
  async waitForEvent<Name extends keyof PreforkerEvents>(
    name: Name,
    matches: (event: RecordedEvent<Name>) => boolean = () => true,
    count = 1,
    timeoutMs?: number,
  ): Promise<RecordedEvent<Name>> {
    const matchingEvents = () => this.events(name).filter(matches)
    await waitUntil(() => matchingEvents().length >= count, `${count} events '${name}'`, timeoutMs)
    return matchingEvents()[count - 1] as RecordedEvent<Name>
  }

  /** The server's status and counters. Library servers only. */
  status(): Promise<Status> {
    return this.sendCommand('status') as Promise<Status>
  }

  /** Polls until the status satisfies the predicate, and returns it. */
  async waitForStatus(
    predicate: (status: Status) => boolean,
    description: string,
  ): Promise<Status> {
    let status: Status | undefined
    const unwanted = async () => {
      status = await this.status()
      return predicate(status) ? [] : [JSON.stringify(status)]
    }
    const [last] = await pollUntilEmpty(unwanted, 10_000)
    if (last !== undefined) throw new Error(`timed out waiting for ${description}: ${last}`)
    return status as Status
  }

  /** Sends a command to a library server: see server-process.js. */
  sendCommand(
    command: 'status' | 'stop' | 'reload' | 'resize' | 'hold',
    argument?: unknown,
  ): Promise<unknown> {
    const number = ++this.#requestCount
    const answer = new Promise<unknown>((resolve, reject) => {
      this.#pendingReplies.set(number, ({ value, error }) =>
        error === undefined ? resolve(value) : reject(new Error(error)),
      )
      this.process.send({ number, deed: command, argument }, (error) => {
        if (error)
          reject(new Error(`the server cannot be asked for '${command}': ${error.message}`))
      })
    })
    return withTimeout(answer, `the server's answer to '${command}'`, 40_000)
  }

  override signal(name: NodeJS.Signals): void {
    process.kill(this.pid, name)
  }

  /** Whether the current parent, original or upgraded, is running. */
  get isRunning(): boolean {
    return isAlive(this.pid)
  }

  #beginChange(): void {
    const { concurrentChange } = this.launch
    if (concurrentChange === undefined || this.#changeStarted || !this.isRunning) return
    this.#changeStarted = true
    this.signal(concurrentChanges[concurrentChange].signal)
  }

  /** Called after the row: lets the concurrent reload or upgrade finish, and waits for it. */
  async completeChange(): Promise<void> {
    const { concurrentChange, gateFile } = this.launch
    if (concurrentChange === undefined) return
    this.#beginChange()
    if (gateFile !== undefined) writeFileSync(gateFile, '')
    await waitForChange(this, concurrentChange)
    if (concurrentChange === 'upgrade') await withTimeout(this.ended, 'the old parent to end')
  }

  /** Stops the server and waits for its process to exit. */
  async stop(graceful = true): Promise<void> {
    // The process may exit before it replies. After an upgrade there is no IPC channel, so use a
    // signal.
    if (this.isLibrary && this.exit === undefined)
      void this.sendCommand('stop', graceful).catch(() => {})
    else this.signal(graceful ? 'SIGTERM' : 'SIGQUIT')
    await withTimeout(this.ended, 'the server to end', 40_000)
    await waitUntil(() => !this.isRunning, 'the last parent to end')
  }

  #onMessage(message: Message): void {
    if ('event' in message) this.#events.push(message)
    else if ('end' in message) this.end = message.end
    else this.#pendingReplies.get(message.number)?.(message)
  }
}

type Message =
  | { event: string; at: number; told: object }
  | { end: FinalReport }
  | { number: number; value?: unknown; error?: string }
