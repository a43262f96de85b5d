/** Sends probes to a loopback server, each on its own connection, and collects the responses. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { sendRequest } from '../../support/clients/http.js'
import { resolveEndpoint } from '../../support/clients/tcp.js'
import type { Probe } from './probe.js'

/** A server's response to a probe. */
export interface ProbeResponse {
  /** Everything that the server sent, as latin1, with Date headers normalized. */
  readonly text: string
  /**
   * Whether the server closed the connection. FIN and RST are not distinguished, because an RST can
   * overtake a FIN.
   */
  readonly end: 'open' | 'closed'
}

/**
 * Must be below the kid's slot count. A full kid sends `Connection: close` while others wait, which
 * a plain server never does.
 */
const batchSize = 200
/**
 * The server is done once it has served this many other requests in a row without sending anything
 * to the probes.
 */
const quietTurnsNeeded = 3
/** Limits the wait for a server that never stops sending. */
const maxTurns = 1_000
/** Generous, because a client that gave up early would mistake a busy server for a silent one. */
const requestTimeoutMs = 600_000

/**
 * Returns the responses in the order of the probes. Rejects if a connection fails, which means that
 * the server is down.
 */
export async function sendAll(probes: readonly Probe[], port: number): Promise<ProbeResponse[]> {
  const answers: ProbeResponse[] = []
  for (let i = 0; i < probes.length; i += batchSize) {
    answers.push(...(await sendBatch(probes.slice(i, i + batchSize), port)))
  }
  return answers
}

/**
 * Sends the first part of every probe, then the second parts once the server has read the first,
 * and so on.
 */
async function sendBatch(probes: readonly Probe[], port: number): Promise<ProbeResponse[]> {
  const clients = probes.map(() => new Client(port))
  try {
    await Promise.all(clients.map((client) => client.connected))
    const maxParts = Math.max(...probes.map(({ parts }) => parts.length))
    for (let i = 0; i < maxParts; i++) {
      for (const [n, { parts }] of probes.entries()) clients[n]?.send(parts[i])
      await waitUntilQuiet(clients, port)
    }
    return clients.map((client) => client.answer)
  } finally {
    for (const client of clients) client.reset()
  }
}

/*
 * Waits until the server has nothing more to send. No fixed delay is long enough on a busy machine.
 * But a server handles clients in turn, so once it has served a later request, it has read the
 * earlier data.
 */
async function waitUntilQuiet(clients: readonly Client[], port: number): Promise<void> {
  const eventCount = () => clients.reduce((sum, client) => sum + client.eventCount, 0)
  let quietTurns = 0
  for (let turn = 0; turn < maxTurns && quietTurns < quietTurnsNeeded; turn++) {
    const before = eventCount()
    await sendRequest(resolveEndpoint(port), { path: '/', timeout: requestTimeoutMs })
    quietTurns = eventCount() === before ? quietTurns + 1 : 0
  }
}

class Client {
  readonly connected: Promise<unknown>
  /** The number of data and close events so far. */
  eventCount = 0
  readonly #socket: Socket
  readonly #receivedChunks: Buffer[] = []
  #endState: ProbeResponse['end'] = 'open'

  constructor(port: number) {
    // Half-open, so that the client can keep sending after the server's FIN.
    this.#socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true })
    this.connected = once(this.#socket, 'connect')
    this.#socket.on('data', (data) => {
      this.eventCount++
      this.#receivedChunks.push(data)
    })
    const onClose = () => {
      this.eventCount++
      this.#endState = 'closed'
    }
    this.#socket.on('end', onClose).on('error', onClose)
  }

  send(part: Buffer | undefined): void {
    if (part !== undefined && this.#endState === 'open') this.#socket.write(part)
  }

  get answer(): ProbeResponse {
    const text = Buffer.concat(this.#receivedChunks).toString('latin1')
    return { text: text.replace(/^Date: [^\r\n]*/gim, 'Date: (now)'), end: this.#endState }
  }

  /** Closes with an RST, so that unread data does not keep the server busy. */
  reset(): void {
    this.#socket.resetAndDestroy()
  }
}
