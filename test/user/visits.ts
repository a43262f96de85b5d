/** The requests that users send, and what is recorded about each. */

import { createHash } from 'node:crypto'
import type { Answer } from '../clients/http.js'
import type { Entry } from '../clients/ledger.js'
import type { Span } from './spans.js'

/** The work that a request asks the app to do. Times are in milliseconds. */
export interface Wish {
  /** How long the kid blocks its event loop. */
  readonly blocks?: number
  readonly waits?: number
  /** The size of the response, in bytes. */
  readonly size?: number
  /** The number of parts in which the response is sent. */
  readonly parts?: number
  /** The process should exit instead of responding. */
  readonly exits?: boolean
  /** The lengths of the request body's parts, each sent after a pause. */
  readonly sends?: readonly number[]
  /** The client pauses while it reads the response. */
  readonly readsSlowly?: boolean
  /** The client disconnects after this long. */
  readonly leavesAfter?: number
}

/** The app's pause before each further part of a response. */
export const partEvery = 5

/** A request, and what is known about it. */
export interface Visit {
  readonly id: number
  readonly pool: string
  readonly wish: Wish
  /** The request was sent before the previous one had its response. */
  readonly pipelined: boolean
  /** The client's port, which identifies the connection in the kid's journal. */
  port: number
  /** Undefined for a WebSocket message. */
  answer?: Omit<Answer, 'text' | 'headers'>
  /** The response had `Connection: close`. */
  wasLast?: boolean
  /** The periods in which the client itself paused reading. */
  readonly pauses: Span[]
}

export type Visited = Entry<Visit>

/** How long the app needs for a request. */
export function workOf({ blocks = 0, waits = 0, parts = 1 }: Wish): number {
  return blocks + waits + (parts - 1) * partEvery
}

export function pathOf(id: number, { blocks = 0, waits = 0, size = 0, parts = 1, exits }: Wish) {
  const words = { blocks, waits, size, parts }
  const some = Object.entries(words).filter(([, value]) => value > 0)
  return `/${id}?${some.map((pair) => pair.join('=')).join('&')}${exits ? '&exits' : ''}`
}

const sumOf = (data: Buffer) => createHash('sha1').update(data).digest('hex')

/** The parts of a request's body. */
export function bodyOf(id: number, { sends = [] }: Wish): Buffer[] {
  return sends.map((length) => Buffer.alloc(length, `${id}.`))
}

/** The checksum of the correct response. */
export function rightSum(id: number, wish: Wish): string {
  const sent = sumOf(Buffer.concat(bodyOf(id, wish)))
  return sumOf(
    Buffer.concat([Buffer.from(`${id} ${sent}\n`), Buffer.alloc(wish.size ?? 0, `${id} `)]),
  )
}

const kib = 1024

/** Picks a random request from a weighted mix. */
export function anyWish(random: () => number): Wish {
  const between = (least: number, most: number) => Math.round(least + random() * (most - least))
  const wishes: readonly [share: number, make: () => Wish][] = [
    [15, () => ({})],
    [25, () => ({ blocks: between(10, 50) })],
    [25, () => ({ waits: between(5, 80) })],
    [8, () => ({ sends: [between(1, 200) * kib], waits: between(0, 20) })],
    [7, () => ({ sends: Array.from({ length: between(2, 5) }, () => between(1, 20 * kib)) })],
    [8, () => ({ parts: between(2, 8), size: between(1, 50) * kib })],
    [4, () => ({ size: between(300, 1_000) * kib, readsSlowly: true })],
    [4, () => ({ waits: between(20, 100), leavesAfter: between(0, 60) })],
    [4, () => ({ blocks: between(10, 50), leavesAfter: between(0, 60) })],
  ]
  let left = random() * wishes.reduce((sum, [share]) => sum + share, 0)
  for (const [share, make] of wishes) {
    left -= share
    if (left < 0) return make()
  }
  return {}
}
