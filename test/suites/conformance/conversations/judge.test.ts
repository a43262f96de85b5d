/** The judge of the conversations, on records that are made up. */

import t from 'tap'
import { type Conversation, listConversations } from './exchanges.js'
import { judge, type Records } from './judge.js'
import { payload, Tally } from './served/payload.js'

const conversations = listConversations(1)

function find(name: string): Conversation {
  const conversation = conversations.find((each) => each.name === name)
  if (conversation === undefined) throw new Error(`there is no conversation "${name}"`)
  return conversation
}

interface Damage {
  readonly answerLacks?: number
  readonly uploadLacks?: number
  readonly isCorrupt?: true
  readonly ending?: string
}

function recordsOf({ plan }: Conversation, damage: Damage): Records {
  const { answerLacks = 0, uploadLacks = 0, isCorrupt, ending = 'complete' } = damage
  const tally = (seed: number, size: number) => new Tally().add(payload(seed, size))
  return {
    client: { received: tally(plan.seed + (isCorrupt ? 2 : 1), plan.answer - answerLacks), ending },
    server: { received: tally(plan.seed, plan.upload - uploadLacks), ending: 'closed' },
  }
}

const upload = 'SCGI handler, SCGI over TCP: an upload, client is fast'
const failure = 'SCGI handler, SCGI over TCP: a throw, client is fast'
const unixFailure = 'SCGI handler, SCGI over Unix: a throw, client is fast'
const app = 'http app, HTTP/1.0 over TCP: a throw, client is fast'

// biome-ignore format: one row a line
const rows: readonly (readonly [name: string, ours: Damage, fault?: string | undefined, plain?: Damage])[] = [
  [upload, {}],
  [upload, { uploadLacks: 1 }, 'the upload is cut'],
  [upload, { answerLacks: 1, ending: 'ECONNRESET' }, 'the answer is cut'],
  [upload, { isCorrupt: true }, 'the answer is corrupt'],
  [upload, { ending: 'ECONNRESET' }, 'a whole answer ends in an error'],
  [failure, { answerLacks: 9, ending: 'ECONNRESET' }],
  [failure, { answerLacks: 9 }, 'a cut answer looks complete'],
  [failure, { answerLacks: 9, ending: 'hung' }, 'the conversation does not end'],
  [unixFailure, { answerLacks: 9 }],
  [unixFailure, { answerLacks: 9, isCorrupt: true }, 'the answer is corrupt'],
  [app, { answerLacks: 9 }, undefined, { answerLacks: 5 }],
  [app, { answerLacks: 9 }, 'a cut answer looks complete', { answerLacks: 9, ending: 'ECONNRESET' }],
]

t.test('conversations: the judge names the rule that a record breaks', async (t) => {
  for (const [name, ours, fault, plain] of rows) {
    const conversation = find(name)
    const plainRecords = plain && recordsOf(conversation, plain)
    const verdict = judge(conversation, recordsOf(conversation, ours), plainRecords)
    t.equal(verdict.fault, fault, `${name}: ${JSON.stringify([ours, plain])}`)
  }
})

t.test('conversations: the seed decides the plans, and nothing else does', async (t) => {
  const plansOf = (seed: number) => JSON.stringify(listConversations(seed).map(({ plan }) => plan))
  const plans = plansOf(7)
  t.ok(plans === plansOf(7))
  t.ok(plans !== plansOf(8))
})
