/** Serves SCGI in the process of the test, over real sockets, with a kid that only logs; and a client for it. */

import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { pino } from 'pino'
import type { Test } from 'tap'
import type { Handler, Kid } from '../../../src/kid/kernel/handler/handler.js'
import { until, within } from '../../harness/processes.js'
import { startAccepting } from '../../kid/handler/accepting.js'
import { anyPath, anyPort } from '../../system/sockets.js'

export interface Answer {
  readonly text: string
  /** The code of the error that ended it, if one did. */
  readonly error: string | undefined
}

export class Serving {
  readonly log: { level: number; msg: string; reason?: string; err?: Error }[] = []
  /** Settle when the connections are complete, in the order in which they came. */
  readonly complete: Promise<void>[] = []
  readonly #connect: () => Socket

  private constructor(connect: () => Socket) {
    this.#connect = connect
  }

  /** Listens, on a Unix socket unless said otherwise; closed after the test, which waits for what is open. */
  static async start(t: Test, handler: Handler, kind: 'unix' | 'tcp' = 'unix'): Promise<Serving> {
    const log = pino(
      { level: 'debug', base: null },
      { write: (line) => void serving.log.push(JSON.parse(line)) },
    )
    const kid = { number: 1, log } as Kid
    const where = kind === 'unix' ? anyPath(t) : anyPort
    let closed = 0
    const { address, connections } = await startAccepting(t, where, {
      kid: () => kid,
      handler,
      halfOpen: 'on',
      ears: () => {
        let done = () => {}
        serving.complete.push(
          new Promise((resolve) => {
            done = resolve
          }),
        )
        return { complete: done, clientGone: () => {}, closed: () => void closed++ }
      },
    })
    const serving: Serving = new Serving(() => connect(address as NetConnectOpts))
    t.teardown(() => until(() => closed === connections.length, 'the connections to close'))
    return serving
  }

  /** A new connection, bounded in time; it stays open until both sides have ended it. */
  client(): Client {
    return new Client(this.#connect())
  }

  /** Sends all at once and reads to the end. */
  ask(bytes: string | Uint8Array): Promise<Answer> {
    const client = this.client()
    client.socket.write(bytes)
    return client.answer
  }
}

export class Client {
  readonly socket: Socket
  /** Settles when the connection has closed, however it went. */
  readonly answer: Promise<Answer>
  readonly #pieces: Buffer[] = []

  constructor(socket: Socket) {
    this.socket = socket
    let error: string | undefined
    socket.on('error', (cause: NodeJS.ErrnoException) => {
      error = cause.code
    })
    socket.on('data', (piece: Buffer) => void this.#pieces.push(piece))
    const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
    const answer = closed.then(() => ({ text: this.text, error }))
    this.answer = within(answer, 'the connection to close').finally(() => socket.destroy())
    // Whoever drops the client does not ask.
    this.answer.catch(() => {})
  }

  /** What has come so far. */
  get text(): string {
    return Buffer.concat(this.#pieces).toString('latin1')
  }

  /** Settles when what has come so far ends in this. */
  async heard(end: string): Promise<void> {
    await until(() => this.text.endsWith(end), `the client to hear ${end}`)
  }
}
