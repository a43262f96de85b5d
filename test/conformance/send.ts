/** Sends probes to a server on loopback, each on a connection of its own, and says what came of each. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { ask } from '../clients/http.js'
import { placeOf } from '../clients/tcp.js'
import type { Probe } from './probe.js'

/** What a server made of a probe. */
export interface Answer {
  /** All that it sent, a character for each byte, without the time of day. */
  readonly text: string
  /** Whether it has closed the connection; how is left out, since a reset may overtake an end of file. */
  readonly end: 'open' | 'closed'
}

/** Fewer than a kid has slots: a kid that has none left says `Connection: close` while others wait, as no plain server does. */
const atOnce = 200
/** A server has nothing more to say to its clients if it has served so many others, one after another, in the meantime. */
const turns = 3
/** A server that never stops sending is cut off after so many. */
const mostTurns = 1_000
/** In milliseconds. A client that gives up early would take a busy server for a silent one. */
const patience = 600_000

/** The answers in the order of the probes. Rejects when a connection cannot be made: then there is no server. */
export async function sendAll(probes: readonly Probe[], port: number): Promise<Answer[]> {
  const answers: Answer[] = []
  for (let i = 0; i < probes.length; i += atOnce) {
    answers.push(...(await sendTogether(probes.slice(i, i + atOnce), port)))
  }
  return answers
}

/** Sends the first parts, then the second ones once the server has read the first, and so on. */
async function sendTogether(probes: readonly Probe[], port: number): Promise<Answer[]> {
  const clients = probes.map(() => new Client(port))
  try {
    await Promise.all(clients.map((client) => client.connected))
    const most = Math.max(...probes.map(({ parts }) => parts.length))
    for (let i = 0; i < most; i++) {
      for (const [n, { parts }] of probes.entries()) clients[n]?.send(parts[i])
      await silence(clients, port)
    }
    return clients.map((client) => client.answer)
  } finally {
    for (const client of clients) client.leave()
  }
}

/*
 * No time is long enough on a busy machine. But a server takes its clients in turn. So what came before another client has
 * been read once that one is served.
 */
async function silence(clients: readonly Client[], port: number): Promise<void> {
  const heard = () => clients.reduce((sum, client) => sum + client.heard, 0)
  let silent = 0
  for (let turn = 0; turn < mostTurns && silent < turns; turn++) {
    const before = heard()
    await ask(placeOf(port), { path: '/', timeout: patience })
    silent = heard() === before ? silent + 1 : 0
  }
}

class Client {
  readonly connected: Promise<unknown>
  /** How often something came: data, or the end. */
  heard = 0
  readonly #socket: Socket
  readonly #received: Buffer[] = []
  #end: Answer['end'] = 'open'

  constructor(port: number) {
    // Half-open: whoever sends a probe is not done when the server is.
    this.#socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true })
    this.connected = once(this.#socket, 'connect')
    this.#socket.on('data', (data) => {
      this.heard++
      this.#received.push(data)
    })
    const closed = () => {
      this.heard++
      this.#end = 'closed'
    }
    this.#socket.on('end', closed).on('error', closed)
  }

  send(part: Buffer | undefined): void {
    if (part !== undefined && this.#end === 'open') this.#socket.write(part)
  }

  get answer(): Answer {
    const text = Buffer.concat(this.#received).toString('latin1')
    return { text: text.replace(/^Date: [^\r\n]*/gim, 'Date: (now)'), end: this.#end }
  }

  /** By a reset: nothing that was left unread keeps the server busy. */
  leave(): void {
    this.#socket.resetAndDestroy()
  }
}
