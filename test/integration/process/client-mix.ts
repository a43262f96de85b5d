/** Runs many clients that send a request and then close in different ways, for leak tests. */

import type { Socket } from 'node:net'
import { connectTo, resolveEndpoint } from '../../support/clients/tcp.js'
import { withTimeout } from '../../support/harness/processes.js'
import type { TestServer } from '../../support/harness/test-server.js'

/** Used in rotation. A client that resets at once gets no response. */
const closeModes = ['ends', 'ends first', 'resets', 'resets at once', 'stays'] as const

type CloseMode = (typeof closeModes)[number]

/** The number of clients, the request that each sends, and the expected response. */
export interface ClientMixOptions {
  readonly count: number
  readonly request: string | Uint8Array
  readonly response: RegExp
}

/** The result of a run. */
export interface ClientMixResult {
  /** One line per failed client. */
  readonly failures: readonly string[]
  /** Closes the connections that were left open. */
  closeRemaining(): void
}

/** Concurrent clients, not counting those left open. */
const concurrency = 40

/** Runs all clients, and settles when the server has ended each connection. */
export async function runClientMix(
  testServer: TestServer,
  options: ClientMixOptions,
): Promise<ClientMixResult> {
  const failures: string[] = []
  const leftOpen: Socket[] = []
  let nextNumber = 0
  const runClients = async () => {
    while (nextNumber < options.count) {
      const number = nextNumber++
      const closeMode = closeModes[number % closeModes.length] as CloseMode
      const { socket, failure } = await runClient(testServer, closeMode, options)
      if (failure !== undefined) failures.push(`client ${number}, which ${closeMode}: ${failure}`)
      if (closeMode === 'stays') leftOpen.push(socket)
    }
  }
  const clientsFinished = Promise.all(Array.from({ length: concurrency }, runClients))
  await withTimeout(clientsFinished, 'all clients to be served', 25_000)
  return {
    failures,
    closeRemaining() {
      for (const socket of leftOpen) socket.destroy()
    },
  }
}

async function runClient(
  testServer: TestServer,
  way: CloseMode,
  { request, response }: ClientMixOptions,
): Promise<{ socket: Socket; failure: string | undefined }> {
  // allowHalfOpen, so that a client ends its side only when its close mode says so.
  const socket = connectTo(resolveEndpoint(testServer), { allowHalfOpen: true })
  let text = ''
  let error: string | undefined
  const ended = new Promise<void>((resolve) => socket.once('end', resolve).once('close', resolve))
  socket.setEncoding('latin1').on('data', (piece: string) => {
    text += piece
    if (way === 'resets' && response.test(text)) socket.resetAndDestroy()
  })
  socket.on('error', ({ message }) => {
    error = message
  })
  socket.write(request)
  if (way === 'ends first') socket.end()
  if (way === 'resets at once') socket.once('connect', () => socket.resetAndDestroy())
  await withTimeout(ended, `a client that ${way} to be served; it received ${JSON.stringify(text)}`)
  if (way === 'ends') socket.end()
  if (way === 'resets at once') return { socket, failure: undefined }
  const mismatch = response.test(text) ? undefined : `received ${JSON.stringify(text)}`
  return { socket, failure: error ?? mismatch }
}
