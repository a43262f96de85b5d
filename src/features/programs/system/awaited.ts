/** Finds the connections on which this process waits for an answer, whoever has opened them. Asked when a kid is to leave. */

import { performance } from 'node:perf_hooks'
import { binding } from '../../../system/binding.js'
import { pollEnd } from '../../../system/descriptors.js'
import { namesIn } from '../../../system/processes/proc.js'
import { connectionEnds } from '../../../system/sockets/connection-ends.js'

/** What the kernel knows of a conversation over TCP. Ages are in milliseconds, in steps of up to 10. */
export interface Conversation {
  /** Of the data that this process has sent last, and that has come last. A connection begins with both. */
  readonly sent: number
  readonly received: number
  /** Of the last acknowledgement by the other side, which may come with data or alone. */
  readonly acknowledged: number
  /** How much was sent and is not acknowledged, in segments. */
  readonly inFlight: number
  /** How many segments with data have gone and come. */
  readonly sentCount: number
  readonly receivedCount: number
}

/** Where that is in `struct tcp_info`, in words of 4 bytes. Linux only ever adds behind it. */
const words = {
  inFlight: 6,
  sent: 11,
  received: 13,
  acknowledged: 14,
  receivedCount: 38,
  sentCount: 39,
}
const length = 40

/** Of the kernel's clock, in milliseconds. */
const longestStep = 10

/** Probes of a connection that rests are acknowledged too. They come a second after its last data at the earliest. */
const probedAfter = 1_000

/** Whether this process has spoken last. */
export function waitsForAnswer(conversation: Conversation): boolean {
  const { sent, received, acknowledged, inFlight, sentCount, receivedCount } = conversation
  if (inFlight > 0) return true
  if (sent !== received) return sent < received
  // Both were within one step of the kernel's clock.
  if (receivedCount === 0) return sentCount > 0
  // An answer acknowledges its question. What is acknowledged after the answer is the next question.
  const later = received - acknowledged
  return later > 0 && later < probedAfter
}

export interface Awaited {
  readonly localPort: number
  readonly remoteHost: string
  readonly remotePort: number
}

/**
 * The TCP connections on which this process has spoken last, or has not read yet what has come after `since`, a time of
 * `performance.now()`. What is older, it does not want to read. None if the system does not tell (Linux does).
 */
export function awaitedAnswers(since = Number.POSITIVE_INFINITY): Awaited[] {
  const found: Awaited[] = []
  for (const name of namesIn('/proc/self/fd')) {
    const fd = Number(name)
    // In this order, an answer is either awaited or unread, whenever it comes.
    const isOpen = pollEnd(fd) === 'open'
    const conversation = conversationAt(fd)
    if (conversation === undefined) continue
    const isNew = conversation.received <= performance.now() - since + longestStep
    const isUnread = isNew && binding.pollIn(fd) > 0
    if (!isUnread && !(isOpen && waitsForAnswer(conversation))) continue
    const ends = connectionEnds(fd)
    if (ends === 'gone' || ends.local.family === 'unix' || ends.remote.family === 'unix') continue
    const { host: remoteHost, port: remotePort } = ends.remote
    found.push({ localPort: ends.local.port, remoteHost, remotePort })
  }
  return found
}

/** Undefined for a file, a pipe, or a descriptor that was closed meanwhile. */
function conversationAt(fd: number): Conversation | undefined {
  const info = new Uint32Array(length)
  const size = binding.readOption(fd, 'TCP_INFO', new Uint8Array(info.buffer))
  if (size < info.byteLength) return undefined
  const told = Object.entries(words).map(([name, word]) => [name, info[word]])
  return Object.fromEntries(told) as Conversation
}
