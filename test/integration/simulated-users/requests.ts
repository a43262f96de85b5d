/** The requests that users send, and what is recorded about each. */

import { createHash } from 'node:crypto'
import type { HttpResult } from '../../support/clients/http.js'
import type { Entry } from '../../support/clients/ledger.js'
import type { Span } from './spans.js'

/** The work that a request asks the app to do. Times are in milliseconds. */
export interface RequestSpec {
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
export const partIntervalMs = 5

/** A request, and what is known about it. */
export interface UserRequest {
  readonly id: number
  readonly pool: string
  readonly spec: RequestSpec
  /** The request was sent before the previous one had its response. */
  readonly pipelined: boolean
  /** The client's port, which identifies the connection in the kid's journal. */
  port: number
  /** Undefined for a WebSocket message. */
  answer?: Omit<HttpResult, 'text' | 'headers'>
  /** The response had `Connection: close`. */
  wasLast?: boolean
  /** The periods in which the client itself paused reading. */
  readonly pauses: Span[]
}

export type RequestEntry = Entry<UserRequest>

/** How long the app needs for a request. */
export function workDurationMs({ blocks = 0, waits = 0, parts = 1 }: RequestSpec): number {
  return blocks + waits + (parts - 1) * partIntervalMs
}

export function requestPath(
  id: number,
  { blocks = 0, waits = 0, size = 0, parts = 1, exits }: RequestSpec,
) {
  const specFields = { blocks, waits, size, parts }
  const nonzeroFields = Object.entries(specFields).filter(([, value]) => value > 0)
  return `/${id}?${nonzeroFields.map((pair) => pair.join('=')).join('&')}${exits ? '&exits' : ''}`
}

const sha1 = (data: Buffer) => createHash('sha1').update(data).digest('hex')

/** The parts of a request's body. */
export function requestBodyParts(id: number, { sends = [] }: RequestSpec): Buffer[] {
  return sends.map((length) => Buffer.alloc(length, `${id}.`))
}

/** The checksum of the correct response. */
export function expectedChecksum(id: number, spec: RequestSpec): string {
  const bodyHash = sha1(Buffer.concat(requestBodyParts(id, spec)))
  return sha1(
    Buffer.concat([Buffer.from(`${id} ${bodyHash}\n`), Buffer.alloc(spec.size ?? 0, `${id} `)]),
  )
}

const kib = 1024

/** Picks a random request from a weighted mix. */
export function randomRequestSpec(random: () => number): RequestSpec {
  const randomBetween = (min: number, max: number) => Math.round(min + random() * (max - min))
  const weightedSpecs: readonly [share: number, make: () => RequestSpec][] = [
    [15, () => ({})],
    [25, () => ({ blocks: randomBetween(10, 50) })],
    [25, () => ({ waits: randomBetween(5, 80) })],
    [8, () => ({ sends: [randomBetween(1, 200) * kib], waits: randomBetween(0, 20) })],
    [
      7,
      () => ({
        sends: Array.from({ length: randomBetween(2, 5) }, () => randomBetween(1, 20 * kib)),
      }),
    ],
    [8, () => ({ parts: randomBetween(2, 8), size: randomBetween(1, 50) * kib })],
    [4, () => ({ size: randomBetween(300, 1_000) * kib, readsSlowly: true })],
    [4, () => ({ waits: randomBetween(20, 100), leavesAfter: randomBetween(0, 60) })],
    [4, () => ({ blocks: randomBetween(10, 50), leavesAfter: randomBetween(0, 60) })],
  ]
  let remainingWeight = random() * weightedSpecs.reduce((sum, [weight]) => sum + weight, 0)
  for (const [weight, make] of weightedSpecs) {
    remainingWeight -= weight
    if (remainingWeight < 0) return make()
  }
  return {}
}
