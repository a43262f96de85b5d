/**
 * Serves SCGI inside the test process over real sockets, with a fake kid that only logs. Includes a
 * client.
 */

import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { pino } from 'pino'
import type { Test } from 'tap'
import type { Handler, Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { keepsErrorsKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { waitUntil, withTimeout } from '../../../../support/harness/processes.js'
import { startAccepting } from '../../../kid/handler/accepting.js'
import { anyPath, anyPort } from '../../../system/sockets.js'

export interface Answer {
  readonly text: string
  /** The code of the error that ended the connection, if any. */
  readonly error: string | undefined
}

export class ScgiTestServer {
  readonly log: { level: number; msg: string; reason?: string; err?: Error }[] = []
  /** One promise per connection, in order of arrival, which resolves when it is complete. */
  readonly complete: Promise<void>[] = []
  readonly #connect: () => Socket

  private constructor(connect: () => Socket) {
    this.#connect = connect
  }

  /**
   * Listens on a Unix socket by default. After the test, it waits for open connections to close.
   */
  static async start(
    t: Test,
    handler: Handler,
    kind: 'unix' | 'tcp' = 'unix',
  ): Promise<ScgiTestServer> {
    const log = pino(
      { level: 'debug', base: null },
      { write: (line) => void testServer.log.push(JSON.parse(line)) },
    )
    const kid = { number: 1, log, [keepsErrorsKey]: true } as unknown as Kid
    const listenAddress = kind === 'unix' ? anyPath(t) : anyPort
    let closedCount = 0
    const { address, connections } = await startAccepting(t, listenAddress, {
      kid: () => kid,
      handler,
      halfOpen: 'on',
      createEvents: () => {
        let done = () => {}
        testServer.complete.push(
          new Promise((resolve) => {
            done = resolve
          }),
        )
        return { complete: done, clientGone: () => {}, closed: () => void closedCount++ }
      },
    })
    const testServer: ScgiTestServer = new ScgiTestServer(() => connect(address as NetConnectOpts))
    t.teardown(() =>
      waitUntil(() => closedCount === connections.length, 'the connections to close'),
    )
    return testServer
  }

  /** Opens a connection with a timeout. It stays open until both sides have ended it. */
  client(): Client {
    return new Client(this.#connect())
  }

  /** Sends `bytes` and reads until the connection closes. */
  ask(bytes: string | Uint8Array): Promise<Answer> {
    const client = this.client()
    client.socket.write(bytes)
    return client.answer
  }
}

export class Client {
  readonly socket: Socket
  /** Resolves when the connection has closed, with or without an error. */
  readonly answer: Promise<Answer>
  readonly #receivedChunks: Buffer[] = []

  constructor(socket: Socket) {
    this.socket = socket
    let error: string | undefined
    socket.on('error', (cause: NodeJS.ErrnoException) => {
      error = cause.code
    })
    socket.on('data', (piece: Buffer) => void this.#receivedChunks.push(piece))
    const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
    const answer = closed.then(() => ({ text: this.text, error }))
    this.answer = withTimeout(answer, 'the connection to close').finally(() => socket.destroy())
    // Avoid an unhandled rejection in tests that never await the answer.
    this.answer.catch(() => {})
  }

  /** The text received so far. */
  get text(): string {
    return Buffer.concat(this.#receivedChunks).toString('latin1')
  }

  /** Resolves once the received text ends with `end`. */
  async waitForText(end: string): Promise<void> {
    await waitUntil(() => this.text.endsWith(end), `the client to receive ${end}`)
  }
}
