/**
 * Open-loop clients: they send requests at a steady rate regardless of responses, and record each
 * in a ledger.
 */

import { type Answer, Connection, now, type Place } from '../clients/http.js'
import { type Entry, Ledger } from '../clients/ledger.js'
import { pass, until } from '../harness/processes.js'

export interface Plan {
  /** The target addresses, used in rotation. */
  readonly to: readonly Place[]
  /** Requests per second. With 0, only explicit `send` calls make requests. */
  readonly rate: number
  /** The maximum duration. */
  readonly seconds: number
  /** Whether to use keep-alive connections. */
  readonly keeps: boolean
  /** Every nth request is a POST. */
  readonly posts?: number
  /** The fraction (0 to 1) of requests that go to `/slow` instead of `/fast`. */
  readonly slow?: number
  /** Whether each response must start with the number from its request's query string. */
  readonly echoes?: boolean
}

/** What the ledger records about a request. */
export interface Told {
  readonly number: number
  readonly path: string
  readonly isPost: boolean
  /** The host that the balancer named in X-Served-By, if any. */
  by: string
  /** The release name, which is the second word of the response. */
  release?: string | undefined
  /** Whether the request reused a connection. */
  isKept?: boolean
}

/** How often to check for requests that are due. */
const beat = 1
/** Longer than the balancers' timeouts, so that their error responses show what failed. */
const patience = 60_000
/** The maximum number of idle connections per address. */
const mostIdle = 32

export class Clients {
  readonly ledger = new Ledger<Told>()
  /** The current target addresses. */
  places: readonly Place[]
  readonly #plan: Plan
  readonly #idle = new Map<Place, Connection[]>()
  readonly #timer: NodeJS.Timeout

  constructor(plan: Plan) {
    this.#plan = plan
    this.places = plan.to
    const { rate, seconds, slow = 0 } = plan
    const end = now() + seconds * 1_000
    // Poisson arrivals, so that requests are not synchronized.
    const after = (time: number) => time + (-Math.log(1 - Math.random()) / rate) * 1_000
    let next = after(now())
    this.#timer = setInterval(() => {
      if (now() > end) clearInterval(this.#timer)
      for (; next < Math.min(now(), end); next = after(next))
        this.ask(Math.random() < slow ? '/slow' : '/fast')
    }, beat)
  }

  /** Sends one extra request. */
  ask(path: string, place?: Place): void {
    const number = this.ledger.entries.length + 1
    const to = place ?? (this.places[number % this.places.length] as Place)
    const isPost = number % (this.#plan.posts ?? Infinity) === 0
    const entry = this.ledger.send({ number, path, isPost, by: '' })
    void this.#ask(entry, to)
  }

  async #ask(entry: Entry<Told>, place: Place): Promise<void> {
    const { told } = entry
    const { keeps } = this.#plan
    const idle = this.#idle.get(place) ?? []
    this.#idle.set(place, idle)
    // Reuse connections in FIFO order, so that none is idle long enough for the server to close it.
    let connection = idle.shift()
    while (connection?.isKept === false) connection = idle.shift()
    connection ??= new Connection(place)
    const answer = await connection.ask({
      ...{ path: `${told.path}?${told.number}`, timeout: patience },
      ...(keeps ? {} : { headers: { Connection: 'close' } }),
      ...(told.isPost ? { body: 'a=1' } : {}),
    })
    told.by = answer.headers['x-served-by'] ?? ''
    told.release = answer.text.split(' ')[1]
    told.isKept = answer.before > 0
    const wrong = this.#wrongWith(answer, told)
    entry.end(wrong === undefined ? 'answered' : 'lost', wrong)
    if (connection.isKept && idle.length < mostIdle) idle.push(connection)
    else void connection.leave()
  }

  #wrongWith({ failed, status, text }: Answer, { number }: Told): string | undefined {
    if (failed !== undefined) return status === 0 ? failed : `${failed} within the answer`
    if (status !== 200) return `status ${status}`
    const isOther = this.#plan.echoes && !text.startsWith(`${number} `)
    return isOther ? 'the answer of another request' : undefined
  }

  /**
   * Resolves when `count` requests sent from now on have got a response that satisfies the
   * predicate.
   */
  async get(count: number, what: string, isSo: (told: Told) => boolean = () => true) {
    const { entries } = this.ledger
    const from = entries.length
    const such = ({ became, told }: Entry<Told>) => became === 'answered' && isSo(told)
    await until(() => entries.slice(from).filter(such).length >= count, `${count} ${what}`, 60_000)
  }

  /** Resolves when the planned duration has passed and all responses are in. */
  async finish(): Promise<void> {
    await pass(this.#plan.seconds * 1_000)
    await this.end()
  }

  /** Stops sending, and waits for the outstanding responses. */
  async end(): Promise<void> {
    clearInterval(this.#timer)
    const isOpen = () => this.ledger.entries.some(({ became }) => became === undefined)
    await until(() => !isOpen(), 'the last answers', 2 * patience)
    for (const connection of [...this.#idle.values()].flat()) await connection.leave()
    this.#idle.clear()
  }
}
