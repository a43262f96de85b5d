/** Clients that send requests at a steady rate, whatever becomes of them, and note each in a ledger. */

import { type Answer, Connection, now, type Place } from '../clients/http.js'
import { type Entry, Ledger } from '../clients/ledger.js'
import { pass, until } from '../harness/processes.js'

export interface Plan {
  /** Where requests go, in turn. */
  readonly to: readonly Place[]
  /** Requests a second. With 0 only `ask` sends some. */
  readonly rate: number
  /** The longest that they go on, in seconds. */
  readonly seconds: number
  /** Whether they keep their connections. */
  readonly keeps: boolean
  /** Of so many requests, one is a POST. */
  readonly posts?: number
  /** Which part (0 to 1) of the requests asks for `/slow`, not for `/fast`. */
  readonly slow?: number
  /** Whether an answer must begin with the number in the query of its request. */
  readonly echoes?: boolean
}

/** What is known of a request. */
export interface Told {
  readonly number: number
  readonly path: string
  readonly isPost: boolean
  /** The host that a balancer has named, if any. */
  by: string
  /** The second word of the answer. */
  release?: string | undefined
  /** Whether its connection had served another one. */
  isKept?: boolean
}

/** How often they look what is due, in milliseconds. */
const beat = 1
/** In milliseconds. Longer than that of balancers, which then say what has failed. */
const patience = 60_000
/** Connections that may be idle at each place. */
const mostIdle = 32

export class Clients {
  readonly ledger = new Ledger<Told>()
  /** Where requests go from now on. */
  places: readonly Place[]
  readonly #plan: Plan
  readonly #idle = new Map<Place, Connection[]>()
  readonly #timer: NodeJS.Timeout

  constructor(plan: Plan) {
    this.#plan = plan
    this.places = plan.to
    const { rate, seconds, slow = 0 } = plan
    const end = now() + seconds * 1_000
    // At random, so that not all are sent at the same moment.
    const after = (time: number) => time + (-Math.log(1 - Math.random()) / rate) * 1_000
    let next = after(now())
    this.#timer = setInterval(() => {
      if (now() > end) clearInterval(this.#timer)
      for (; next < Math.min(now(), end); next = after(next))
        this.ask(Math.random() < slow ? '/slow' : '/fast')
    }, beat)
  }

  /** Sends a request beside the others. */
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
    // Each connection in its turn: none is idle for so long that the other side closes it.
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

  /** Settles when so many requests that are sent from now on have got an answer of which this is true. */
  async get(count: number, what: string, isSo: (told: Told) => boolean = () => true) {
    const { entries } = this.ledger
    const from = entries.length
    const such = ({ became, told }: Entry<Told>) => became === 'answered' && isSo(told)
    await until(() => entries.slice(from).filter(such).length >= count, `${count} ${what}`, 60_000)
  }

  /** Settles when they have sent for as long as they were told to. */
  async finish(): Promise<void> {
    await pass(this.#plan.seconds * 1_000)
    await this.end()
  }

  /** They send nothing more, and get their last answers. */
  async end(): Promise<void> {
    clearInterval(this.#timer)
    const isOpen = () => this.ledger.entries.some(({ became }) => became === undefined)
    await until(() => !isOpen(), 'the last answers', 2 * patience)
    for (const connection of [...this.#idle.values()].flat()) await connection.leave()
    this.#idle.clear()
  }
}
