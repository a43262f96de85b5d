/**
 * Open-loop clients: they send requests at a steady rate regardless of responses, and record each
 * in a ledger.
 */

import { startArrivals } from '../../support/clients/arrivals.js'
import { Connection, type Endpoint, type HttpResult } from '../../support/clients/http.js'
import { type Entry, Ledger } from '../../support/clients/ledger.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'

export interface LoadPlan {
  /** The target addresses, used in rotation. */
  readonly to: readonly Endpoint[]
  /** Requests per second. With 0, only explicit `send` calls make requests. */
  readonly rate: number
  /** The maximum duration. */
  readonly seconds: number
  /** Whether to use keep-alive connections. */
  readonly keepAlive: boolean
  /** Every nth request is a POST. */
  readonly postEvery?: number
  /** The fraction (0 to 1) of requests that go to `/slow` instead of `/fast`. */
  readonly slow?: number
  /** Whether each response must start with the number from its request's query string. */
  readonly expectEcho?: boolean
}

/** What the ledger records about a request. */
export interface RequestInfo {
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

/** Longer than the balancers' timeouts, so that their error responses show what failed. */
const requestTimeoutMs = 60_000
/** The maximum number of idle connections per address. */
const maxIdleConnections = 32

export class LoadClients {
  readonly ledger = new Ledger<RequestInfo>()
  /** The current target addresses. */
  targets: readonly Endpoint[]
  readonly #plan: LoadPlan
  readonly #idleConnections = new Map<Endpoint, Connection[]>()
  readonly #stopArrivals: () => void

  constructor(plan: LoadPlan) {
    this.#plan = plan
    this.targets = plan.to
    const { rate, seconds, slow = 0 } = plan
    // Poisson arrivals, so that requests are not synchronized.
    const nextGapMs = () => (-Math.log(1 - Math.random()) / rate) * 1_000
    this.#stopArrivals = startArrivals({ nextGapMs, durationMs: seconds * 1_000 }, () =>
      this.send(Math.random() < slow ? '/slow' : '/fast'),
    )
  }

  /** Sends one extra request. */
  send(path: string, address?: Endpoint): void {
    const number = this.ledger.entries.length + 1
    const target = address ?? (this.targets[number % this.targets.length] as Endpoint)
    const isPost = number % (this.#plan.postEvery ?? Infinity) === 0
    const entry = this.ledger.send({ number, path, isPost, by: '' })
    void this.#send(entry, target)
  }

  async #send(entry: Entry<RequestInfo>, address: Endpoint): Promise<void> {
    const { data } = entry
    const { keepAlive } = this.#plan
    const idleConnections = this.#idleConnections.get(address) ?? []
    this.#idleConnections.set(address, idleConnections)
    // Reuse connections in FIFO order, so that none is idle long enough for the server to close it.
    let connection = idleConnections.shift()
    while (connection?.isReusable === false) connection = idleConnections.shift()
    connection ??= new Connection(address)
    const answer = await connection.request({
      path: `${data.path}?${data.number}`,
      timeout: requestTimeoutMs,
      ...(keepAlive ? {} : { headers: { Connection: 'close' } }),
      ...(data.isPost ? { body: 'a=1' } : {}),
    })
    data.by = answer.headers['x-served-by'] ?? ''
    data.release = answer.text.split(' ')[1]
    data.isKept = answer.before > 0
    const problem = this.#findProblem(answer, data)
    entry.end(problem === undefined ? 'answered' : 'lost', problem)
    if (connection.isReusable && idleConnections.length < maxIdleConnections)
      idleConnections.push(connection)
    else void connection.disconnect()
  }

  #findProblem({ failed, status, text }: HttpResult, { number }: RequestInfo): string | undefined {
    if (failed !== undefined) return status === 0 ? failed : `${failed} within the answer`
    if (status !== 200) return `status ${status}`
    const isMismatched = this.#plan.expectEcho && !text.startsWith(`${number} `)
    return isMismatched ? 'the answer of another request' : undefined
  }

  /**
   * Resolves when `count` requests sent from now on have got a response that satisfies the
   * predicate.
   */
  async waitForResponses(
    count: number,
    description: string,
    predicate: (info: RequestInfo) => boolean = () => true,
  ) {
    const { entries } = this.ledger
    const startIndex = entries.length
    const isMatch = ({ outcome, data }: Entry<RequestInfo>) =>
      outcome === 'answered' && predicate(data)
    await waitUntil(
      () => entries.slice(startIndex).filter(isMatch).length >= count,
      `${count} ${description}`,
      60_000,
    )
  }

  /** Resolves when the planned duration has passed and all responses are in. */
  async finish(): Promise<void> {
    await letTimePass(this.#plan.seconds * 1_000)
    await this.end()
  }

  /** Stops sending, and waits for the outstanding responses. */
  async end(): Promise<void> {
    this.#stopArrivals()
    const isOpen = () => this.ledger.entries.some(({ outcome }) => outcome === undefined)
    await waitUntil(() => !isOpen(), 'the last answers', 2 * requestTimeoutMs)
    for (const connection of [...this.#idleConnections.values()].flat())
      await connection.disconnect()
    this.#idleConnections.clear()
  }
}
