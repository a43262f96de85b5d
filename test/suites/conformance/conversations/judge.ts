/** Decides whether a conversation went as it must. Everything here is pure. */

import type { Conversation } from './exchanges.js'
import { payload, Tally } from './served/payload.js'
import { hasFlag } from './ways.js'

export interface Received {
  readonly bytes: number
  readonly checksum: number
}

export interface ClientRecord {
  readonly received: Received
  /** `complete` if nothing told the client of a failure. Else `left`, `hung`, or the error. */
  readonly ending: string
  readonly status?: number | undefined
  readonly trailer?: string | undefined
}

export interface ServerRecord {
  readonly received: Received
  readonly ending: 'open' | 'closed'
}

/** The server has no record if the request never reached its code. */
export interface Records {
  readonly client: ClientRecord
  readonly server: ServerRecord | undefined
}

/** `whole`: every byte arrives. `cut`: the server must give up. `either`: it may. */
type Expectation = 'whole' | 'cut' | 'either' | 'client leaves'

function expectationOf({ way, plan, client }: Conversation): Expectation {
  if (client.resets) return 'client leaves'
  if (plan.failure || plan.setting === 'connectionTimeout') return 'cut'
  if (client.writePauseMs && way.hasTimeouts) return 'cut'
  // A handler may free a stalled peer, unless the kernel has taken the whole answer by then.
  if (client.readPauseMs && way.file === 'handler' && way.serve !== 'child') return 'either'
  // `allowHalfOpen: 'auto'` waits neither for pipeline(), nor for a handler that has returned and
  // does not read.
  if (client.halfCloses && plan.send === 'pipeline' && hasFlag(way, '--reset-on')) return 'either'
  if (client.halfCloses && plan.readsAfterMs && way.serve === 'callbacks') return 'either'
  return 'whole'
}

const endsAtClose = ({ protocol }: Conversation) => ['raw', 'SCGI', 'HTTP/1.0'].includes(protocol)

/** Where an answer that was rightly cut may look complete, by reason. */
// biome-ignore format: one row a line
export const exceptions: Readonly<Record<string, (conversation: Conversation) => boolean>> = {
  'a Unix socket has no reset': (c) => c.transport === 'Unix' && endsAtClose(c),
  'plain TCP is reset only with resetOnFailure': (c) => c.protocol === 'raw' && !hasFlag(c.way, '--reset-on-failure'),
  'a dead kid resets only SCGI, which has no other framing': (c) => c.protocol === 'HTTP/1.0' && c.plan.setting === 'crash',
}

function compareBytes(received: Received | undefined, seed: number, size: number) {
  const { bytes = 0, checksum } = received ?? {}
  const expected = new Tally().add(payload(seed, Math.min(bytes, size)))
  if (bytes > 0 && checksum !== expected.checksum) return 'corrupt'
  return bytes === size ? 'whole' : 'partial'
}

/** What matters of the records, without the details that depend on timing. */
function summarize({ plan }: Conversation, { client, server }: Records) {
  const hasBody = plan.method !== 'HEAD' && plan.status !== 204
  const isRefused = (client.status ?? 0) >= 400
  const answerSize = hasBody ? plan.answer : 0
  return {
    upload: compareBytes(server?.received, plan.seed, plan.ignoresUpload ? 0 : plan.upload),
    answer: isRefused ? 'partial' : compareBytes(client.received, plan.seed + 1, answerSize),
    looksComplete: client.ending === 'complete' && !isRefused,
  }
}

function findBrokenRule(conversation: Conversation, records: Records): string | undefined {
  const { client, server } = records
  const { plan } = conversation
  const { upload, answer, looksComplete } = summarize(conversation, records)
  const expectation = expectationOf(conversation)
  if (client.ending === 'hung') return 'the conversation does not end'
  if (upload === 'corrupt') return 'the upload is corrupt'
  if (answer === 'corrupt') return 'the answer is corrupt'
  if (expectation === 'client leaves')
    return server?.ending === 'closed' ? undefined : 'the server does not notice the reset'
  if (expectation === 'whole') {
    if (upload !== 'whole') return 'the upload is cut'
    if (answer !== 'whole') return 'the answer is cut'
    if (!looksComplete) return 'a whole answer ends in an error'
    if ((client.status ?? 200) !== (plan.status ?? 200)) return 'the status is wrong'
    return client.trailer === plan.trailer ? undefined : 'the trailer is lost'
  }
  if (answer === 'whole') return expectation === 'cut' ? 'the limit does not hold' : undefined
  return looksComplete ? cutLooksComplete : undefined
}

const cutLooksComplete = 'a cut answer looks complete'

export interface Verdict {
  readonly fault?: string
  /** The reason of the exception that the conversation needed. */
  readonly exception?: string
}

/**
 * With `plain`, the records of the same app under plain Node.js, a broken rule is no fault if it is
 * broken there in the same way.
 */
export function judge(conversation: Conversation, ours: Records, plain?: Records): Verdict {
  const fault = findBrokenRule(conversation, ours)
  if (fault === undefined) return {}
  if (plain !== undefined) {
    const isSame = findBrokenRule(conversation, plain) === fault && ours.client.ending !== 'hung'
    return isSame ? { exception: `as under plain Node.js, ${fault}` } : { fault }
  }
  const exception = Object.keys(exceptions).find((reason) => exceptions[reason]?.(conversation))
  return fault === cutLooksComplete && exception !== undefined ? { exception } : { fault }
}
