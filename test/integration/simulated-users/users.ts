/**
 * Simulated users: each sends requests in a loop in its own way, and records every one in the
 * ledger.
 */

import { once } from 'node:events'
import type { Socket } from 'node:net'
import { WebSocket } from 'ws'
import { Connection, type Endpoint, type HttpResult, now } from '../../support/clients/http.js'
import type { Ledger } from '../../support/clients/ledger.js'
import { connectTo } from '../../support/clients/tcp.js'
import type { Pool } from './pools.js'
import {
  expectedChecksum,
  type RequestEntry,
  type RequestSpec,
  randomRequestSpec,
  requestBodyParts,
  requestPath,
  type UserRequest,
} from './requests.js'

/** The number of concurrent users per server. */
const userCount = 7
/** How long a slow sender or a slow reader pauses. */
const slowPauseMs = 15
/** The WebSocket close code for a server that is shutting down. */
const goingAway = 1001

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))

let lastId = 0

export class Users {
  readonly #pool: Pool
  readonly #endpoint: Endpoint
  readonly #ledger: Ledger<UserRequest>
  readonly #random: () => number
  /** How many connections were opened. */
  connections = 0
  #isOver = false
  readonly #userLoops: Promise<void>[]

  constructor(pool: Pool, endpoint: Endpoint, ledger: Ledger<UserRequest>, random: () => number) {
    this.#pool = pool
    this.#endpoint = endpoint
    this.#ledger = ledger
    this.#random = random
    this.#userLoops = Array.from({ length: userCount }, (_, i) =>
      pool.hasWebSockets && i === 0
        ? this.#runWebSocketUser()
        : this.#runHttpUser(i % 2 === 1 && !pool.byConnection),
    )
  }

  /** Stops the users, and settles when each has had its last response. */
  async end(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#userLoops)
  }

  /** Sends a request that makes the serving kid exit. */
  async poison(): Promise<void> {
    const connection = this.#connect()
    await this.#sendRequest(connection, { exits: true }, false, false)
    await connection.disconnect()
  }

  #connect(): Connection {
    const connection = new Connection(this.#endpoint)
    this.#countConnection(connection.socket)
    return connection
  }

  #countConnection(socket: Socket): void {
    socket.once('connect', () => this.connections++)
  }

  async #runHttpUser(keepAlive: boolean): Promise<void> {
    let connection: Connection | undefined
    while (!this.#isOver) {
      if (!connection?.isReusable) {
        void connection?.disconnect()
        connection = this.#connect()
      }
      const requests = [
        this.#sendRequest(connection, randomRequestSpec(this.#random), keepAlive, false),
      ]
      if (keepAlive && this.#random() < 0.1) {
        requests.push(this.#sendRequest(connection, { waits: 10 }, keepAlive, true))
      }
      await Promise.all(requests)
      if (!keepAlive) void connection.disconnect()
      await sleep(this.#random() < 0.1 ? 400 * this.#random() : 40 * this.#random())
    }
    await connection?.disconnect()
  }

  async #sendRequest(
    connection: Connection,
    spec: RequestSpec,
    keepAlive: boolean,
    isPipelined: boolean,
  ): Promise<void> {
    const id = ++lastId
    const entry = this.#record({
      id,
      pool: this.#pool.name,
      spec,
      pipelined: isPipelined,
      port: 0,
      pauses: [],
    })
    const { pauses } = entry.data
    const { socket } = connection
    let leaveTimer: NodeJS.Timeout | undefined
    const onConnect = () => {
      entry.data.port = socket.localPort ?? 0
      if (spec.leavesAfter === undefined) return
      const leave = () => connection.disconnect(id % 2 === 0 ? 'reset' : 'close')
      leaveTimer = setTimeout(leave, spec.leavesAfter)
    }
    if (socket.connecting) socket.once('connect', onConnect)
    else onConnect()
    const parts = requestBodyParts(id, spec)
    async function* slowly() {
      for (const part of parts) {
        await sleep(slowPauseMs)
        yield part
      }
    }
    let bytesRead = 0
    const onBodyPart = (part: Buffer) => {
      bytesRead += part.length
      if (!spec.readsSlowly || bytesRead < 200_000) return undefined
      bytesRead = 0
      const startedAt = now()
      return sleep(slowPauseMs).then(() => void pauses.push([startedAt, now()]))
    }
    const pendingAnswer = connection.request({
      path: requestPath(id, spec),
      ...(parts.length === 0 ? {} : { body: parts.length === 1 ? (parts[0] as Buffer) : slowly() }),
      headers: keepAlive ? {} : { Connection: 'close' },
      onBodyPart,
    })
    const { text, headers, ...answer } = await pendingAnswer
    clearTimeout(leaveTimer)
    entry.data.answer = answer
    entry.data.wasLast = headers.connection === 'close'
    recordOutcome(entry, answer)
  }

  #record(visit: UserRequest): RequestEntry {
    return this.#ledger.send(visit)
  }

  /** A WebSocket user, which sends a few messages per connection and expects each to be echoed. */
  async #runWebSocketUser(): Promise<void> {
    const { port } = this.#endpoint as { port: number }
    const url = `${this.#pool.secure ? 'wss' : 'ws'}://127.0.0.1:${port}`
    while (!this.#isOver) {
      const connection = connectTo(this.#endpoint)
      this.#countConnection(connection)
      const socket = new WebSocket(url, { createConnection: () => connection })
      const closed = new Promise<number>((resolve) => socket.once('close', resolve))
      socket.on('error', () => {})
      const messageCount = 1 + Math.floor(this.#random() * 8)
      const isOpen = await Promise.race([
        once(socket, 'open').then(() => true),
        closed.then(() => false),
      ])
      const { localPort: clientPort } = connection
      for (let i = 0; i < messageCount && isOpen && socket.readyState === WebSocket.OPEN; i++) {
        const id = ++lastId
        const visit = { pool: this.#pool.name, spec: {}, pipelined: false, pauses: [] }
        const entry = this.#record({ id, ...visit, port: clientPort ?? 0 })
        const echoed = once(socket, 'message').then(([data]) => String(data))
        echoed.catch(() => {})
        socket.send(String(id))
        const answer = await Promise.race([echoed, closed])
        if (typeof answer === 'number') {
          entry.end('lost', answer === goingAway ? 'goodbye' : `a socket closed with ${answer}`)
        } else if (answer === String(id)) entry.end('answered')
        else entry.end('lost', 'another word')
        await sleep(60 * this.#random())
      }
      socket.close()
      await closed
    }
  }
}

function recordOutcome(entry: RequestEntry, answer: Omit<HttpResult, 'text' | 'headers'>): void {
  const { id, spec } = entry.data
  const { failed, status, sum, endedAt } = answer
  if (failed === 'left') entry.end('left', '', endedAt)
  else if (failed !== undefined) entry.end('lost', failed, endedAt)
  else if (status !== 200) entry.end('lost', `status ${status}`, endedAt)
  else if (sum !== expectedChecksum(id, spec)) entry.end('lost', 'a wrong body', endedAt)
  else entry.end('answered', '', endedAt)
}
