/**
 * Serves HTTP inside the test process over real sockets, with a fake kid that the test controls.
 */

import { pino } from 'pino'
import type { Test } from 'tap'
import { http } from '../../../../../src/features/serving/http/index.js'
import type { HttpOptions } from '../../../../../src/features/serving/http/limits/limits.js'
import { AbandonedWork } from '../../../../../src/kid/runtime/abandoned-work.js'
import type { Slot, Work } from '../../../../../src/kid/runtime/contract.js'
import type { Handler, Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { keepsErrorsKey, slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { createScheduler, step } from '../../../../../src/kid/runtime/scheduler/scheduler.js'
import type { Event, Scheduler } from '../../../../../src/kid/runtime/scheduler/types.js'
import { Client, type ConnectionOutcome } from '../../../../support/clients/tcp.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { startAccepting, type TestAcceptor } from '../../../kid/handler/accepting.js'
import { createFakeSlot, drainsOn } from '../../../kid/runtime/fake-slot.js'
import { newConnection } from '../../../kid/runtime/scheduler/scheduler-harness.js'

/** The fake kid's settings. */
export interface HttpTestServerOptions {
  readonly slots?: number
  /** How long a request may wait for a slot. */
  readonly slotTimeoutMs?: number
}

export class HttpTestServer {
  /** Whether each response should close its connection. */
  isNearParkedLimit = false
  readonly closeReasons: string[] = []
  readonly drain = new AbortController()
  readonly #withDrain = drainsOn(this.drain.signal)
  readonly #abandonedWork = new Map<Slot, AbandonedWork>()
  readonly log: { level: number; msg: string; err?: Error }[] = []
  /** The number of open connections, and of those that a limit has closed. */
  open = 0
  cut = 0
  /** The number of connections that are lingering or closed. */
  complete = 0
  recycled = 0
  /** The number of clients that disconnected with a request unanswered. */
  gone = 0
  readonly book: Scheduler
  readonly #slotTimeoutMs: number | undefined
  #acceptor: TestAcceptor | undefined
  readonly #unparkListeners = new Set<() => void>()
  readonly #excessListeners = new Set<(excess: number) => void>()
  readonly #clients: Client[] = []
  readonly #slots: Slot[] = []

  private constructor({ slots = 100, slotTimeoutMs }: HttpTestServerOptions) {
    this.book = createScheduler({
      slots,
      isUnbounded: false,
      isSequential: false,
      restartsTimeoutPerRequest: false,
      reservationMs: 5,
    })
    this.#slotTimeoutMs = slotTimeoutMs
  }

  /**
   * Listens on loopback. After the test, all clients disconnect and their connections must close.
   */
  static async start(
    t: Test,
    handler: Handler,
    options: HttpTestServerOptions = {},
  ): Promise<HttpTestServer> {
    const testServer = new HttpTestServer(options)
    await testServer.#start(t, handler)
    return testServer
  }

  async #start(t: Test, handler: Handler): Promise<void> {
    const log = pino(
      { level: 'debug', base: null },
      { write: (line) => void this.log.push(JSON.parse(line)) },
    )
    let slot: Slot
    const kid = (): Kid => {
      slot = this.#newSlot()
      return {
        number: 7,
        listener: { number: 0, address: '127.0.0.1:80' } as Kid['listener'],
        log,
        signal: this.drain.signal,
        recycle: () => void this.recycled++,
        [slotKey]: slot,
        [keepsErrorsKey]: true,
      } as Partial<Kid> as Kid
    }
    const ears = () => {
      this.open++
      this.book.activeConnectionCount++
      const ownSlot = slot as Slot & { over(): void }
      return {
        complete: () => {
          this.complete++
          ownSlot.over()
        },
        clientGone: () => {},
        closed: () => void this.open--,
      }
    }
    const address = { kind: 'tcp', name: 'web', host: '127.0.0.1', port: 0 } as const
    this.#acceptor = await startAccepting(t, address, {
      kid,
      handler,
      halfOpen: 'auto',
      createEvents: ears,
    })
    t.teardown(async () => {
      for (const client of this.#clients) await client.drop()
      await waitUntil(() => this.open === 0, 'connections to be gone')
    })
  }

  /** How many connections are parked. */
  get parked(): number {
    return this.book.parkedCount
  }

  get freeSlots(): number {
    return this.book.rules.slots - this.book.activeConnectionCount
  }

  /** There is no backlog and no parent here, so the only action to perform is starting work. */
  #dispatch(event: Event): void {
    for (const action of step(this.book, event)) {
      if (action.type === 'pollBacklog')
        this.#dispatch({ type: 'backlogPolled', hasBacklog: false, now: 0 })
      if (action.type !== 'begin') continue
      const work = action.work as Work
      clearTimeout(work.timer as NodeJS.Timeout)
      work.state = 'runs'
      work.begin()
    }
  }

  /** Creates a slot like that of a real kid's connection. */
  #newSlot(): Slot & { over(): void } {
    const testServer = this
    const connection = newConnection(1)
    let isFirst = true
    let isOpen = true
    const end = (work?: Work) => {
      const state = work === undefined ? (isFirst ? 'runs' : 'over') : work.state
      if (work === undefined) isFirst = false
      else {
        clearTimeout(work.timer as NodeJS.Timeout)
        work.state = 'over'
      }
      if (!isOpen) return
      if (state === 'runs') this.#dispatch({ type: 'end', connection, wasSynchronous: true })
      else if (state === 'waits')
        this.#dispatch({ type: 'withdraw', connection, work: work as Work })
    }
    const slot: Slot = createFakeSlot({
      acquire: (work) => {
        work.state = 'waits'
        this.#dispatch({ type: 'ask', connection, work, now: 0 })
        if (work.state !== 'waits' || this.#slotTimeoutMs === undefined) return
        work.timer = setTimeout(() => {
          end(work)
          work.refuse(false)
        }, this.#slotTimeoutMs)
      },
      release: end,
      clientGone: () => void this.gone++,
      markCut: () => void this.cut++,
      parking: this.#withDrain({
        get isNearParkedLimit() {
          return testServer.isNearParkedLimit
        },
        countClose: (reason) => this.closeReasons.push(reason),
        onUnpark: (listener) => void this.#unparkListeners.add(listener),
        onExcess: (listener) => void this.#excessListeners.add(listener),
      }),
    })
    this.#slots.push(slot)
    const over = () => {
      isOpen = false
      this.#dispatch({ type: 'over', connection, outcome: 'done' })
      const { activity } = slot
      if (!activity?.isAppWorking(false)) return
      this.#abandonedWork.set(slot, new AbandonedWork(activity))
    }
    return Object.assign(slot, { over })
  }

  /**
   * The number of connections that the app is still working for, even if their clients are gone.
   */
  get workingCount(): number {
    return this.#slots.filter((slot) => {
      const work = this.#abandonedWork.get(slot)
      work?.checkIfFinished()
      return work === undefined ? slot.activity?.isAppWorking(false) : !work.hasEnded
    }).length
  }

  get port(): number {
    return this.#acceptor?.address.port as number
  }

  /** Simulates the parent's `unpark` command. */
  unpark(): void {
    for (const listener of this.#unparkListeners) listener()
  }

  /** Simulates one parked connection too many. */
  exceedParkedLimit(): void {
    for (const listener of this.#excessListeners) listener(1)
  }

  /** Opens a client connection with a timeout. */
  client(send?: string): Client {
    const client = new Client(this.port, send === undefined ? {} : { send })
    this.#clients.push(client)
    return client
  }

  /** Sends `send` and reads until the connection closes. */
  ask(send: string): Promise<ConnectionOutcome> {
    return this.client(send).outcome
  }
}

/** Serves an app. */
export function serve(
  t: Test,
  app: unknown,
  options?: HttpOptions,
  serverOptions?: HttpTestServerOptions,
): Promise<HttpTestServer> {
  return HttpTestServer.start(t, http(app, options), serverOptions)
}
