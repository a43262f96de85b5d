/**
 * The test harness: one kid, two listeners and their clients, with the steps that the cases are
 * built from.
 */

import { stringifyDuration } from '../../options/durations.js'
import type { Options } from '../../options/registry.js'
import type { KidExit } from '../../parent/kids/kid-process.js'
import { isNonBlocking } from '../../system/descriptors.js'
import { backlogLength, closeListener, type Listener } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/open-listener.js'
import { Client } from './client.js'
import { ConformanceFailure, describeExit, KidUnderTest } from './kid-under-test.js'

/** The timeout of each step in milliseconds, and the request that clients send. */
export interface HarnessSettings {
  readonly readyTimeoutMs: number
  readonly acceptTimeoutMs: number
  /** From a client's last byte until its connection ends, or from `leave` until the kid exits. */
  readonly doneTimeoutMs: number
  readonly requestText: string
}

/** An answered order, and the clients whose connections were accepted for it. */
export interface AnsweredOrder {
  readonly seq: number
  readonly clients: readonly Client[]
}

/** Two listeners, to check that the kid honors the listener number in an order. */
const listenerCount = 2
/** How long a kid may take to park a connection whose client sends nothing. */
const parkTimeoutMs = 100
/** Delay between connection attempts while waiting for a listener to close. */
const retryIntervalMs = 20

/** A listener and the clients in its backlog, oldest first. */
interface ListenerQueue {
  readonly listener: Listener
  readonly queue: Client[]
}

export class Harness {
  readonly kid: KidUnderTest
  readonly settings: HarnessSettings
  readonly #queues: readonly ListenerQueue[]
  readonly #clients: Client[] = []
  /** Whether this process still has its own copies of the listeners open. */
  #areListenersOpen = true
  #nextSeq = 1

  /**
   * Opens listeners on loopback and spawns a kid with this number. Throws ListenError or
   * SystemError.
   */
  static async start(options: Options, number: number, limits: HarnessSettings): Promise<Harness> {
    const listeners: Listener[] = []
    try {
      for (let i = 0; i < listenerCount; i++) {
        const address = { kind: 'tcp', name: `conform${i}`, host: '127.0.0.1', port: 0 } as const
        listeners.push(await openListener(address, options.backlog))
      }
      return new Harness(new KidUnderTest(options, listeners, number), listeners, limits)
    } catch (error) {
      for (const listener of listeners) closeListener(listener)
      throw error
    }
  }

  private constructor(
    kid: KidUnderTest,
    listeners: readonly Listener[],
    settings: HarnessSettings,
  ) {
    this.kid = kid
    this.settings = settings
    this.#queues = listeners.map((listener) => ({ listener, queue: [] }))
  }

  /** Resolves once the kid is up. */
  async waitUntilKidUp(): Promise<void> {
    const poll = () => (this.kid.slots > 0 ? true : undefined)
    const hint =
      '; write it to the descriptor in PREFORKD_STATUS_FD, with a newline and unbuffered, or raise --ready-timeout if the kid is just slow'
    await this.kid.waitFor(poll, this.settings.readyTimeoutMs, '"idle SLOTS"', { hint })
  }

  /** Connects a new client to listener `number`, and resolves once it is in the backlog. */
  async connect(number = 0): Promise<Client> {
    const { listener, queue } = this.#listenerQueueAt(number)
    const minDepth = listener.depthKnown ? backlogLength(listener) + 1 : 1
    const client = this.#newClient(listener)
    const poll = () =>
      client.isConnected && backlogLength(listener) >= minDepth ? client : undefined
    await this.kid.waitFor(
      poll,
      this.settings.acceptTimeoutMs,
      'a connection to wait until it is ordered',
    )
    queue.push(client)
    return client
  }

  /**
   * Sends an order and waits for the reply. The reply must match the number of connections that
   * have left the backlog, and be at least `minAccepted` if any were waiting. `sendLine` writes the
   * command. For a `standing` order it must also end a connection, because the kid replies only
   * when a slot is free.
   */
  async sendOrder(
    { count = 1, number = 0, seq = this.#nextSeq++, minAccepted = 1, standing = false } = {},
    sendLine: (line: string) => void | Promise<void> = (line) => this.kid.send(line),
  ): Promise<AnsweredOrder> {
    const { listener, queue } = this.#listenerQueueAt(number)
    const before = backlogLength(listener)
    const maxAccepted = Math.min(count, before)
    const expected =
      maxAccepted > 1
        ? `"accepted ${seq} N" with N from 1 to ${maxAccepted}`
        : `"accepted ${seq} ${maxAccepted}"${minAccepted < maxAccepted ? ' or 0' : ''}`
    await sendLine(this.kid.recordOrderLine(seq, number, count, standing))
    const poll = () => {
      const receivedAnswer = this.kid.repliesBySeq.get(seq)
      if (receivedAnswer === undefined) this.#assertNotServedYet(expected)
      return receivedAnswer
    }
    const answer = await this.kid.waitFor(poll, this.settings.acceptTimeoutMs, expected)
    if (answer.type === 'failed') {
      throw new ConformanceFailure(
        `expected ${expected}, but its accept failed with ${answer.code}`,
      )
    }
    const dequeuedCount = listener.depthKnown ? before - backlogLength(listener) : answer.count
    if (answer.count !== dequeuedCount) {
      throw new ConformanceFailure(
        `expected accepted connections to leave the queue, but it sent "accepted ${seq} ${answer.count}", and ${dequeuedCount} of ${before} are gone`,
      )
    }
    if (answer.count < Math.min(minAccepted, maxAccepted)) {
      throw new ConformanceFailure(
        `expected ${expected}, but it sent "accepted ${seq} ${answer.count}"`,
      )
    }
    return { seq, clients: queue.splice(0, answer.count) }
  }

  /**
   * Adds the next waiting client to a standing order, which stays in effect until the kid accepts
   * it.
   */
  withNextClient({ seq, clients }: AnsweredOrder): AnsweredOrder {
    return { seq, clients: [...clients, ...this.#listenerQueueAt(0).queue.splice(0, 1)] }
  }

  /**
   * Makes the clients of an order send their requests. Resolves when they have been served and the
   * kid has reported them as done.
   */
  async completeRequests({ seq, clients }: AnsweredOrder): Promise<void> {
    for (const client of clients) client.sendAndEnd(this.settings.requestText)
    const pollAllClosed = () => (clients.every((client) => client.isClosed) ? true : undefined)
    const expected = `the connection to be closed after its client had sent ${JSON.stringify(this.settings.requestText)} and closed its side`
    const hint = '; if it expects other input from a client, specify that with --send'
    // The kid's exit may be noticed before the close of its last connection.
    await this.kid.waitFor(pollAllClosed, this.settings.doneTimeoutMs, expected, {
      mayEnd: true,
      hint,
    })
    await this.waitUntilDone({ seq, clients })
  }

  /** Resolves when the kid has reported the connections of an order as done. */
  async waitUntilDone({ seq, clients }: AnsweredOrder): Promise<void> {
    const poll = () =>
      this.kid.endedConnections.haveAllEnded(seq, clients.length) ? true : undefined
    await this.kid.waitFor(poll, this.settings.doneTimeoutMs, `"done ${seq} ${clients.length}"`)
  }

  /** Whether the kid parks connections whose clients send nothing. Waits up to `parkTimeoutMs`. */
  async parksConnections(): Promise<boolean> {
    const deadline = performance.now() + parkTimeoutMs
    const poll = () => {
      if (this.kid.parkedCount > 0) return true
      return performance.now() > deadline ? false : undefined
    }
    return this.kid.waitFor(
      poll,
      this.settings.acceptTimeoutMs + parkTimeoutMs,
      'it to keep running',
    )
  }

  /** Runs one connection through the whole cycle: connect, order, request and close. */
  async serveOneConnection(order: { number?: number; seq?: number } = {}): Promise<void> {
    await this.connect(order.number)
    await this.completeRequests(await this.sendOrder(order))
  }

  /**
   * Waits for the kid to exit, checks that it finished its connections, and returns its exit
   * status.
   */
  async waitForExit(timeoutMs = this.settings.doneTimeoutMs): Promise<KidExit> {
    const end = await this.kid.waitFor(() => this.kid.exitStatus, timeoutMs, 'the kid to exit')
    if (this.kid.openConnectionCount > 0) {
      throw new ConformanceFailure(
        `expected it to finish first, but it ${describeExit(end)} with an open connection`,
      )
    }
    return end
  }

  /** Closes this process's copies of the listeners, so that only the kid keeps them open. */
  closeListeners(): void {
    if (!this.#areListenersOpen) return
    this.#areListenersOpen = false
    for (const { listener } of this.#queues) closeListener(listener)
  }

  /**
   * Resolves when connecting fails with ECONNREFUSED. `when` describes the expected moment for the
   * error message. Call `closeListeners` first.
   */
  async waitUntilRefused(when: string): Promise<void> {
    const deadline = performance.now() + this.settings.doneTimeoutMs
    for (const { listener } of this.#queues) {
      for (;;) {
        const client = this.#newClient(listener)
        await client.connectAttempt
        if (client.errorCode === 'ECONNREFUSED') break
        client.destroy()
        if (performance.now() > deadline) {
          const stillListeningMessage = `a process is still listening after ${stringifyDuration(this.settings.doneTimeoutMs)}`
          throw new ConformanceFailure(
            `expected the listeners to be closed ${when}, but ${stillListeningMessage}`,
          )
        }
        await new Promise((resolve) => setTimeout(resolve, retryIntervalMs))
      }
    }
  }

  /**
   * Throws ConformanceFailure if the kid has cleared O_NONBLOCK on a listener. The flag is shared
   * with the parent and all other kids.
   */
  checkListeners(): void {
    if (this.#queues.some(({ listener }) => !isNonBlocking(listener.fd))) {
      throw new ConformanceFailure(
        'expected the listeners to stay non-blocking, but the kid made them blocking',
      )
    }
  }

  /** Closes all clients and listeners, kills the kid, and resolves when it has exited. */
  async dispose(): Promise<void> {
    for (const client of this.#clients) client.destroy()
    this.closeListeners()
    await this.kid.dispose()
  }

  /** Throws ConformanceFailure if a client got a response before the kid reported its accept. */
  #assertNotServedYet(expected: string): void {
    for (const { queue } of this.#queues) {
      if (queue.some(({ bytesReceived }) => bytesReceived > 0)) {
        throw new ConformanceFailure(
          `expected ${expected} first, but a client was served before the answer`,
        )
      }
    }
  }

  #newClient(listener: Listener): Client {
    const client = new Client(listener.address, () => {
      // Status lines that the kid wrote before it responded are already in the pipe.
      this.kid.drainStatusPipe()
      this.kid.notifyWatchers()
    })
    this.#clients.push(client)
    return client
  }

  #listenerQueueAt(number: number): ListenerQueue {
    return this.#queues[number] as ListenerQueue
  }
}
