/** Runs many clients that send a request and then close in different ways, for leak tests. */

import type { Socket } from 'node:net'
import { connectTo, placeOf } from '../clients/tcp.js'
import { within } from '../harness/processes.js'
import type { Served } from '../harness/served.js'

/** Used in rotation. A client that resets at once gets no response. */
const ways = ['ends', 'ends first', 'resets', 'resets at once', 'stays'] as const

type Way = (typeof ways)[number]

/** The number of clients, the request that each sends, and the expected response. */
export interface Invitation {
  readonly count: number
  readonly words: string | Uint8Array
  readonly answer: RegExp
}

/** The result of a run. */
export interface Guests {
  /** One line per failed client. */
  readonly failures: readonly string[]
  /** Closes the connections that were left open. */
  leave(): void
}

/** Concurrent clients, not counting those left open. */
const atOnce = 40

/** Runs all clients, and settles when the server has ended each connection. */
export async function receive(served: Served, invitation: Invitation): Promise<Guests> {
  const failures: string[] = []
  const stay: Socket[] = []
  let next = 0
  const comeInTurn = async () => {
    while (next < invitation.count) {
      const number = next++
      const way = ways[number % ways.length] as Way
      const { socket, failure } = await come(served, way, invitation)
      if (failure !== undefined) failures.push(`client ${number}, which ${way}: ${failure}`)
      if (way === 'stays') stay.push(socket)
    }
  }
  const all = Promise.all(Array.from({ length: atOnce }, comeInTurn))
  await within(all, 'all clients to be served', 25_000)
  return {
    failures,
    leave() {
      for (const socket of stay) socket.destroy()
    },
  }
}

async function come(
  served: Served,
  way: Way,
  { words, answer }: Invitation,
): Promise<{ socket: Socket; failure: string | undefined }> {
  // allowHalfOpen, so that a client ends its side only when its close mode says so.
  const socket = connectTo(placeOf(served), { allowHalfOpen: true })
  let text = ''
  let error: string | undefined
  const over = new Promise<void>((resolve) => socket.once('end', resolve).once('close', resolve))
  socket.setEncoding('latin1').on('data', (piece: string) => {
    text += piece
    if (way === 'resets' && answer.test(text)) socket.resetAndDestroy()
  })
  socket.on('error', ({ message }) => {
    error = message
  })
  socket.write(words)
  if (way === 'ends first') socket.end()
  if (way === 'resets at once') socket.once('connect', () => socket.resetAndDestroy())
  await within(over, `a client that ${way} to be served; it received ${JSON.stringify(text)}`)
  if (way === 'ends') socket.end()
  if (way === 'resets at once') return { socket, failure: undefined }
  const wrong = answer.test(text) ? undefined : `received ${JSON.stringify(text)}`
  return { socket, failure: error ?? wrong }
}
