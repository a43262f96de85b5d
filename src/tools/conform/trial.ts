/**
 * The test harness: one kid, two listeners and their clients, with the steps that the cases are
 * built from.
 */

import { formatDuration } from '../../options/durations.js'
import type { Options } from '../../options/registry.js'
import type { KidEnd } from '../../parent/kids/kid-process.js'
import { isNonBlocking } from '../../system/descriptors.js'
import { closeListener, type Listener, waiting } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/new-listener.js'
import { Client } from './client.js'
import { DrivenKid, Failure, howItEnded } from './driven-kid.js'

/** The timeout of each step in milliseconds, and the request that clients send. */
export interface Limits {
  readonly ready: number
  readonly accept: number
  /** From a client's last byte until its connection ends, or from `leave` until the kid exits. */
  readonly done: number
  readonly send: string
}

/** An answered order, and the clients whose connections were accepted for it. */
export interface Answered {
  readonly seq: number
  readonly clients: readonly Client[]
}

/** Two listeners, to check that the kid honors the listener number in an order. */
const listenerCount = 2
/** How long a kid may take to park a connection whose client sends nothing. */
const parksWithin = 100
/** Delay between connection attempts while waiting for a listener to close. */
const tryAgain = 20

/** A listener and the clients in its backlog, oldest first. */
interface Place {
  readonly listener: Listener
  readonly queue: Client[]
}

export class Trial {
  readonly kid: DrivenKid
  readonly limits: Limits
  readonly #places: readonly Place[]
  readonly #clients: Client[] = []
  /** Whether this process still has its own copies of the listeners open. */
  #open = true
  #nextSeq = 1

  /**
   * Opens listeners on loopback and spawns a kid with this number. Throws ListenError or
   * SystemError.
   */
  static async begin(options: Options, number: number, limits: Limits): Promise<Trial> {
    const listeners: Listener[] = []
    try {
      for (let i = 0; i < listenerCount; i++) {
        const address = { kind: 'tcp', name: `conform${i}`, host: '127.0.0.1', port: 0 } as const
        listeners.push(await openListener(address, options.backlog))
      }
      return new Trial(new DrivenKid(options, listeners, number), listeners, limits)
    } catch (error) {
      for (const listener of listeners) closeListener(listener)
      throw error
    }
  }

  private constructor(kid: DrivenKid, listeners: readonly Listener[], limits: Limits) {
    this.kid = kid
    this.limits = limits
    this.#places = listeners.map((listener) => ({ listener, queue: [] }))
  }

  /** Resolves once the kid is up. */
  async ready(): Promise<void> {
    const look = () => (this.kid.slots > 0 ? true : undefined)
    const hint =
      '; write it to the descriptor in PREFORKD_STATUS_FD, with a newline and unbuffered, or raise --ready-timeout if the kid is just slow'
    await this.kid.until(look, this.limits.ready, '"idle SLOTS"', { hint })
  }

  /** Connects a new client to listener `number`, and resolves once it is in the backlog. */
  async connect(number = 0): Promise<Client> {
    const { listener, queue } = this.#place(number)
    const least = listener.depthKnown ? waiting(listener) + 1 : 1
    const client = this.#newClient(listener)
    const look = () => (client.connected && waiting(listener) >= least ? client : undefined)
    await this.kid.until(look, this.limits.accept, 'a connection to wait until it is ordered')
    queue.push(client)
    return client
  }

  /** Returns the next sequence number for an order. */
  newSeq(): number {
    return this.#nextSeq++
  }

  /**
   * Sends an order and waits for the reply. The reply must match the number of connections that
   * have left the backlog, and be at least `minAccepted` if any were waiting. `sendLine` writes the
   * command. For a `standing` order it must also end a connection, because the kid replies only
   * when a slot is free.
   */
  async order(
    { count = 1, number = 0, seq = this.newSeq(), least = 1, standing = false } = {},
    tell: (line: string) => void | Promise<void> = (line) => this.kid.send(line),
  ): Promise<Answered> {
    const { listener, queue } = this.#place(number)
    const before = waiting(listener)
    const most = Math.min(count, before)
    const expected =
      most > 1
        ? `"accepted ${seq} N" with N from 1 to ${most}`
        : `"accepted ${seq} ${most}"${least < most ? ' or 0' : ''}`
    await tell(this.kid.orderLine(seq, number, count, standing))
    const look = () => {
      const found = this.kid.answers.get(seq)
      if (found === undefined) this.#notYetServed(expected)
      return found
    }
    const answer = await this.kid.until(look, this.limits.accept, expected)
    if (answer.type === 'failed') {
      throw new Failure(`expected ${expected}, but its accept failed with ${answer.code}`)
    }
    const gone = listener.depthKnown ? before - waiting(listener) : answer.count
    if (answer.count !== gone) {
      throw new Failure(
        `expected accepted connections to leave the queue, but it sent "accepted ${seq} ${answer.count}", and ${gone} of ${before} are gone`,
      )
    }
    if (answer.count < Math.min(least, most)) {
      throw new Failure(`expected ${expected}, but it sent "accepted ${seq} ${answer.count}"`)
    }
    return { seq, clients: queue.splice(0, answer.count) }
  }

  /**
   * Adds the next waiting client to a standing order, which stays in effect until the kid accepts
   * it.
   */
  alsoFor({ seq, clients }: Answered): Answered {
    return { seq, clients: [...clients, ...this.#place(0).queue.splice(0, 1)] }
  }

  /**
   * Makes the clients of an order send their requests. Resolves when they have been served and the
   * kid has reported them as done.
   */
  async finish({ seq, clients }: Answered): Promise<void> {
    for (const client of clients) client.say(this.limits.send)
    const closed = () => (clients.every((client) => client.closed) ? true : undefined)
    const expected = `the connection to be closed after its client had sent ${JSON.stringify(this.limits.send)} and closed its side`
    const hint = '; if it expects other input from a client, specify that with --send'
    // The kid's exit may be noticed before the close of its last connection.
    await this.kid.until(closed, this.limits.done, expected, { mayEnd: true, hint })
    await this.untilDone({ seq, clients })
  }

  /** Resolves when the kid has reported the connections of an order as done. */
  async untilDone({ seq, clients }: Answered): Promise<void> {
    const look = () => (this.kid.ended.all(seq, clients.length) ? true : undefined)
    await this.kid.until(look, this.limits.done, `"done ${seq} ${clients.length}"`)
  }

  /** Whether the kid parks connections whose clients send nothing. Waits up to `parkTimeoutMs`. */
  async parks(): Promise<boolean> {
    const until = performance.now() + parksWithin
    const look = () => {
      if (this.kid.parked > 0) return true
      return performance.now() > until ? false : undefined
    }
    return this.kid.until(look, this.limits.accept + parksWithin, 'it to keep running')
  }

  /** Runs one connection through the whole cycle: connect, order, request and close. */
  async serve(order: { number?: number; seq?: number } = {}): Promise<void> {
    await this.connect(order.number)
    await this.finish(await this.order(order))
  }

  /**
   * Waits for the kid to exit, checks that it finished its connections, and returns its exit
   * status.
   */
  async untilGone(limit = this.limits.done): Promise<KidEnd> {
    const end = await this.kid.until(() => this.kid.end, limit, 'the kid to exit')
    if (this.kid.held > 0) {
      throw new Failure(
        `expected it to finish first, but it ${howItEnded(end)} with an open connection`,
      )
    }
    return end
  }

  /** Closes this process's copies of the listeners, so that only the kid keeps them open. */
  closeListeners(): void {
    if (!this.#open) return
    this.#open = false
    for (const { listener } of this.#places) closeListener(listener)
  }

  /**
   * Resolves when connecting fails with ECONNREFUSED. `when` describes the expected moment for the
   * error message. Call `closeListeners` first.
   */
  async untilRefused(when: string): Promise<void> {
    const limit = performance.now() + this.limits.done
    for (const { listener } of this.#places) {
      for (;;) {
        const client = this.#newClient(listener)
        await client.settled
        if (client.error === 'ECONNREFUSED') break
        client.drop()
        if (performance.now() > limit) {
          const still = `a process is still listening after ${formatDuration(this.limits.done)}`
          throw new Failure(`expected the listeners to be closed ${when}, but ${still}`)
        }
        await new Promise((resolve) => setTimeout(resolve, tryAgain))
      }
    }
  }

  /**
   * Throws ConformanceFailure if the kid has cleared O_NONBLOCK on a listener. The flag is shared
   * with the parent and all other kids.
   */
  checkListeners(): void {
    if (this.#places.some(({ listener }) => !isNonBlocking(listener.fd))) {
      throw new Failure(
        'expected the listeners to stay non-blocking, but the kid made them blocking',
      )
    }
  }

  /** Closes all clients and listeners, kills the kid, and resolves when it has exited. */
  async dispose(): Promise<void> {
    for (const client of this.#clients) client.drop()
    this.closeListeners()
    await this.kid.dispose()
  }

  /** Throws ConformanceFailure if a client got a response before the kid reported its accept. */
  #notYetServed(expected: string): void {
    for (const { queue } of this.#places) {
      if (queue.some(({ received }) => received > 0)) {
        throw new Failure(`expected ${expected} first, but a client was served before the answer`)
      }
    }
  }

  #newClient(listener: Listener): Client {
    const client = new Client(listener.address, () => {
      // Status lines that the kid wrote before it responded are already in the pipe.
      this.kid.readDry()
      this.kid.changed()
    })
    this.#clients.push(client)
    return client
  }

  #place(number: number): Place {
    return this.#places[number] as Place
  }
}
