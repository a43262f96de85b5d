/** The steps that cases are made of. Each trial has one kid, two listeners and some clients. */

import { formatDuration } from '../../options/durations.js'
import type { Options } from '../../options/registry.js'
import type { KidEnd } from '../../parent/kids/kid-process.js'
import { isNonBlocking } from '../../system/descriptors.js'
import { closeListener, type Listener, waiting } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/new-listener.js'
import { Client } from './client.js'
import { DrivenKid, Failure, howItEnded } from './driven-kid.js'

/** How long, in milliseconds, a kid may take for each step, and what its clients send. */
export interface Limits {
  readonly ready: number
  readonly accept: number
  /** For a connection, from its client's last byte to its end. For a kid that must leave, until it has ended. */
  readonly done: number
  readonly send: string
}

/** An order that was answered, and the clients whose connections it accepted. */
export interface Answered {
  readonly seq: number
  readonly clients: readonly Client[]
}

/** The second listener shows whether a kid uses the listener's number. */
const listenerCount = 2
/** How long, in milliseconds, a kid may take to park a connection whose client is silent. */
const parksWithin = 100
/** How long, in milliseconds, to wait between two attempts to connect to a closed listener. */
const tryAgain = 20

/** A listener, and the clients in its backlog. The first is accepted first. */
interface Place {
  readonly listener: Listener
  readonly queue: Client[]
}

export class Trial {
  readonly kid: DrivenKid
  readonly limits: Limits
  readonly #places: readonly Place[]
  readonly #clients: Client[] = []
  /** Whether this process still holds the listeners too. */
  #open = true
  #nextSeq = 1

  /** Opens listeners on loopback and starts a kid with this number. Throws ListenError, SystemError. */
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

  /** Settles once the kid is up. */
  async ready(): Promise<void> {
    const look = () => (this.kid.slots > 0 ? true : undefined)
    const hint =
      '; write it to the descriptor in PREFORKD_STATUS_FD, with a newline and unbuffered, or raise --ready-timeout if the kid is just slow'
    await this.kid.until(look, this.limits.ready, '"idle SLOTS"', { hint })
  }

  /** Settles once one more connection waits at listener `number`. */
  async connect(number = 0): Promise<Client> {
    const { listener, queue } = this.#place(number)
    const least = listener.depthKnown ? waiting(listener) + 1 : 1
    const client = this.#newClient(listener)
    const look = () => (client.connected && waiting(listener) >= least ? client : undefined)
    await this.kid.until(look, this.limits.accept, 'a connection to wait until it is ordered')
    queue.push(client)
    return client
  }

  /** Returns a new number for an order. */
  newSeq(): number {
    return this.#nextSeq++
  }

  /**
   * Gives an order and waits for the answer. The answer must match the number of connections that have left the backlog,
   * and must be at least one if any waited. `tell` writes the line of the order. For a `standing` order it also ends a
   * connection, because the kid answers only when a slot is free.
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

  /** The same order with one client more. The kid accepts it later, because the order lasts. */
  alsoFor({ seq, clients }: Answered): Answered {
    return { seq, clients: [...clients, ...this.#place(0).queue.splice(0, 1)] }
  }

  /**
   * Lets the clients of an order send everything they have to send. Settles when they are served and the kid has said so.
   */
  async finish({ seq, clients }: Answered): Promise<void> {
    for (const client of clients) client.say(this.limits.send)
    const closed = () => (clients.every((client) => client.closed) ? true : undefined)
    const expected = `the connection to be closed after its client had sent ${JSON.stringify(this.limits.send)} and closed its side`
    const hint = '; if it expects other input from a client, specify that with --send'
    // The kid's end may be noticed before that of its last connection.
    await this.kid.until(closed, this.limits.done, expected, { mayEnd: true, hint })
    await this.untilDone({ seq, clients })
  }

  /** Settles when the kid has reported the connections of an order as done. */
  async untilDone({ seq, clients }: Answered): Promise<void> {
    const look = () => (this.kid.ended.all(seq, clients.length) ? true : undefined)
    await this.kid.until(look, this.limits.done, `"done ${seq} ${clients.length}"`)
  }

  /** Whether the kid parks connections with silent clients. Gives it a moment to say so. */
  async parks(): Promise<boolean> {
    const until = performance.now() + parksWithin
    const look = () => {
      if (this.kid.parked > 0) return true
      return performance.now() > until ? false : undefined
    }
    return this.kid.until(look, this.limits.accept + parksWithin, 'it to keep running')
  }

  /** Serves one connection from beginning to end. */
  async serve(order: { number?: number; seq?: number } = {}): Promise<void> {
    await this.connect(order.number)
    await this.finish(await this.order(order))
  }

  /** Waits until the kid has left by itself and has finished its connections. Returns how it ended. */
  async untilGone(limit = this.limits.done): Promise<KidEnd> {
    const end = await this.kid.until(() => this.kid.end, limit, 'the kid to exit')
    if (this.kid.held > 0) {
      throw new Failure(
        `expected it to finish first, but it ${howItEnded(end)} with an open connection`,
      )
    }
    return end
  }

  /** Closes this process's copies of the listeners. From now on only the kid can listen. */
  closeListeners(): void {
    if (!this.#open) return
    this.#open = false
    for (const { listener } of this.#places) closeListener(listener)
  }

  /** Settles when no process listens any more. `when` says until when that is expected. Call `closeListeners` first. */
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

  /** Throws Failure if the kid has made a listener blocking. That would affect the parent and all other kids. */
  checkListeners(): void {
    if (this.#places.some(({ listener }) => !isNonBlocking(listener.fd))) {
      throw new Failure(
        'expected the listeners to stay non-blocking, but the kid made them blocking',
      )
    }
  }

  /** Ends everything. Settles when nothing is left. */
  async dispose(): Promise<void> {
    for (const client of this.#clients) client.drop()
    this.closeListeners()
    await this.kid.dispose()
  }

  /** Throws Failure if a client was served before the kid said that it had accepted the connection. */
  #notYetServed(expected: string): void {
    for (const { queue } of this.#places) {
      if (queue.some(({ received }) => received > 0)) {
        throw new Failure(`expected ${expected} first, but a client was served before the answer`)
      }
    }
  }

  #newClient(listener: Listener): Client {
    const client = new Client(listener.address, () => {
      // What the kid said before it served is already in the pipe.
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
