/**
 * Simulated users: each sends requests in a loop in its own way, and records every one in the
 * ledger.
 */

import { once } from 'node:events'
import type { Socket } from 'node:net'
import { WebSocket } from 'ws'
import { type Answer, Connection, now, type Place } from '../clients/http.js'
import type { Ledger } from '../clients/ledger.js'
import { connectTo } from '../clients/tcp.js'
import type { Pool } from './pools.js'
import { anyWish, bodyOf, pathOf, rightSum, type Visit, type Visited, type Wish } from './visits.js'

/** The number of concurrent users per server. */
const count = 7
/** How long a slow sender or a slow reader pauses. */
const pause = 15
/** The WebSocket close code for a server that is shutting down. */
const goingAway = 1001

const pass = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))

let lastId = 0

export class Users {
  readonly #pool: Pool
  readonly #place: Place
  readonly #ledger: Ledger<Visit>
  readonly #random: () => number
  /** How many connections were opened. */
  connections = 0
  #isOver = false
  readonly #all: Promise<void>[]

  constructor(pool: Pool, place: Place, ledger: Ledger<Visit>, random: () => number) {
    this.#pool = pool
    this.#place = place
    this.#ledger = ledger
    this.#random = random
    this.#all = Array.from({ length: count }, (_, i) =>
      pool.hasWebSockets && i === 0 ? this.#talk() : this.#visit(i % 2 === 1 && !pool.byConnection),
    )
  }

  /** Stops the users, and settles when each has had its last response. */
  async end(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#all)
  }

  /** Sends a request that makes the serving kid exit. */
  async poison(): Promise<void> {
    const connection = this.#connect()
    await this.#ask(connection, { exits: true }, false, false)
    await connection.leave()
  }

  #connect(): Connection {
    const connection = new Connection(this.#place)
    this.#count(connection.socket)
    return connection
  }

  #count(socket: Socket): void {
    socket.once('connect', () => this.connections++)
  }

  async #visit(keeps: boolean): Promise<void> {
    let connection: Connection | undefined
    while (!this.#isOver) {
      if (!connection?.isKept) {
        void connection?.leave()
        connection = this.#connect()
      }
      const asked = [this.#ask(connection, anyWish(this.#random), keeps, false)]
      if (keeps && this.#random() < 0.1) {
        asked.push(this.#ask(connection, { waits: 10 }, keeps, true))
      }
      await Promise.all(asked)
      if (!keeps) void connection.leave()
      await pass(this.#random() < 0.1 ? 400 * this.#random() : 40 * this.#random())
    }
    await connection?.leave()
  }

  async #ask(
    connection: Connection,
    wish: Wish,
    keeps: boolean,
    pipelined: boolean,
  ): Promise<void> {
    const id = ++lastId
    const entry = this.#enter({ id, pool: this.#pool.name, wish, pipelined, port: 0, pauses: [] })
    const { pauses } = entry.told
    const { socket } = connection
    let leaving: NodeJS.Timeout | undefined
    const connected = () => {
      entry.told.port = socket.localPort ?? 0
      if (wish.leavesAfter === undefined) return
      const leave = () => connection.leave(id % 2 === 0 ? 'reset' : 'close')
      leaving = setTimeout(leave, wish.leavesAfter)
    }
    if (socket.connecting) socket.once('connect', connected)
    else connected()
    const parts = bodyOf(id, wish)
    async function* slowly() {
      for (const part of parts) {
        await pass(pause)
        yield part
      }
    }
    let read = 0
    const taking = (part: Buffer) => {
      read += part.length
      if (!wish.readsSlowly || read < 200_000) return undefined
      read = 0
      const from = now()
      return pass(pause).then(() => void pauses.push([from, now()]))
    }
    const answering = connection.ask({
      path: pathOf(id, wish),
      ...(parts.length === 0 ? {} : { body: parts.length === 1 ? (parts[0] as Buffer) : slowly() }),
      headers: keeps ? {} : { Connection: 'close' },
      taking,
    })
    const { text, headers, ...answer } = await answering
    clearTimeout(leaving)
    entry.told.answer = answer
    entry.told.wasLast = headers.connection === 'close'
    end(entry, answer)
  }

  #enter(visit: Visit): Visited {
    return this.#ledger.send(visit)
  }

  /** A WebSocket user, which sends a few messages per connection and expects each to be echoed. */
  async #talk(): Promise<void> {
    const { port } = this.#place as { port: number }
    const url = `${this.#pool.secure ? 'wss' : 'ws'}://127.0.0.1:${port}`
    while (!this.#isOver) {
      const connection = connectTo(this.#place)
      this.#count(connection)
      const socket = new WebSocket(url, { createConnection: () => connection })
      const closed = new Promise<number>((resolve) => socket.once('close', resolve))
      socket.on('error', () => {})
      const words = 1 + Math.floor(this.#random() * 8)
      const isOpen = await Promise.race([
        once(socket, 'open').then(() => true),
        closed.then(() => false),
      ])
      const { localPort: clientPort } = connection
      for (let i = 0; i < words && isOpen && socket.readyState === WebSocket.OPEN; i++) {
        const id = ++lastId
        const visit = { pool: this.#pool.name, wish: {}, pipelined: false, pauses: [] }
        const entry = this.#enter({ id, ...visit, port: clientPort ?? 0 })
        const heard = once(socket, 'message').then(([data]) => String(data))
        heard.catch(() => {})
        socket.send(String(id))
        const answer = await Promise.race([heard, closed])
        if (typeof answer === 'number') {
          entry.end('lost', answer === goingAway ? 'goodbye' : `a socket closed with ${answer}`)
        } else if (answer === String(id)) entry.end('answered')
        else entry.end('lost', 'another word')
        await pass(60 * this.#random())
      }
      socket.close()
      await closed
    }
  }
}

function end(entry: Visited, answer: Omit<Answer, 'text' | 'headers'>): void {
  const { id, wish } = entry.told
  const { failed, status, sum, endedAt } = answer
  if (failed === 'left') entry.end('left', '', endedAt)
  else if (failed !== undefined) entry.end('lost', failed, endedAt)
  else if (status !== 200) entry.end('lost', `status ${status}`, endedAt)
  else if (sum !== rightSum(id, wish)) entry.end('lost', 'a wrong body', endedAt)
  else entry.end('answered', '', endedAt)
}
