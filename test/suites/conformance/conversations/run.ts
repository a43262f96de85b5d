/** Starts real servers, holds all conversations side by side, and collects the verdicts. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setAdjustedTimeout } from '../../../support/harness/adjusted-timeout.js'
import { makeCertificate } from '../../../support/harness/certificates.js'
import { letTimePass, withTimeout } from '../../../support/harness/processes.js'
import { cliPath } from '../../../support/harness/test-process.js'
import { converse } from './client.js'
import type { Conversation } from './exchanges.js'
import { judge, type Records, type Verdict } from './judge.js'
import { RecordFolder } from './records.js'
import { holdWithSecondParty } from './second-party.js'
import { ConversationServer, type Site } from './server.js'
import { isSharedDrain } from './ways.js'

/** The verdict on a conversation, or on a server after its conversations. */
export interface Result extends Verdict {
  readonly name: string
  /** The conversations to hold again, to reproduce it. */
  readonly conversations: readonly Conversation[]
  readonly details: string
}

/** Each start takes up to a CPU-second, and conversations that have begun must not starve. */
const maxConcurrentStarts = 2
/** The longest conversation takes 66 s. */
const conversationTimeoutMs = 120_000

/** `cli` is the command to test, which may be that of another checkout. */
export async function runConversations(
  conversations: readonly Conversation[],
  cli = cliPath,
): Promise<Result[]> {
  const directory = mkdtempSync(join(tmpdir(), 'preforkd-'))
  // Also if the run is interrupted.
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  const records = new RecordFolder(directory)
  const site = { cli, directory, records, certificate: makeCertificate(directory) }
  const groups = new Map<string, Conversation[]>()
  for (const conversation of conversations) {
    const key = `${conversation.wayName}: the server for ${conversation.plan.setting}`
    groups.set(key, [...(groups.get(key) ?? []), conversation])
  }
  // The longest go first.
  const rank = (name: string) => Number(!name.endsWith('steady'))
  const queue = [...groups].sort(([one], [other]) => rank(one) - rank(other))
  const runs: Promise<Result[]>[] = []
  async function startGroups() {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      const [name, group] = next
      await new Promise<void>((onStarted) => {
        const run = runGroup(site, name, group, onStarted).catch((error: Error) => [
          { name, conversations: group, fault: 'the run fails', details: error.message },
        ])
        runs.push(run.finally(onStarted))
      })
      await waitForSpareCpu()
    }
  }
  await Promise.all(Array.from({ length: maxConcurrentStarts }, startGroups))
  const results = await Promise.all(runs)
  records.close()
  return results.flat()
}

/** Waits, for a while, until this process's timers are on time. A busy machine does less at once. */
async function waitForSpareCpu(): Promise<void> {
  for (let tries = 0; tries < 20; tries++) {
    const startedAt = performance.now()
    for (let turn = 0; turn < 5; turn++) await letTimePass(50)
    if (performance.now() - startedAt < 600) return
  }
}

/** Runs the conversations of one way and setting, and those of an app also under plain Node.js. */
async function runGroup(
  site: Site,
  name: string,
  group: readonly Conversation[],
  onStarted: () => void,
): Promise<Result[]> {
  const { way, plan } = group[0] as Conversation
  const isCompared =
    way.file === 'app' && plan.setting !== 'connectionTimeout' && !isSharedDrain(plan.setting)
  const ours = await ConversationServer.create(site, group)
  const plain = isCompared ? await ConversationServer.create(site, group, 'plain') : undefined
  try {
    await Promise.all([ours.waitUntilUp(), plain?.waitUntilUp()])
    onStarted()
    const [{ records: ourRecords, faults }, plainRecords] = await Promise.all([
      holdInSetting(site, ours, group),
      plain && holdAll(site, plain, group),
    ])
    const results = group.map((conversation, at): Result => {
      const both = [ourRecords[at] as Records, plainRecords?.[at]] as const
      const details = both.flatMap((records) => (records ? describe(conversation, records) : []))
      return {
        name: conversation.name,
        conversations: [conversation],
        details: details.join('; under plain Node.js, '),
        ...judge(conversation, ...both),
      }
    })
    const verdicts: Pick<Result, 'fault' | 'details'>[] = faults.map((details) => ({
      fault: 'a slow client harms the drain',
      details,
    }))
    if (plan.setting !== 'shared stop') verdicts.push(await ours.inspect())
    return [...results, ...verdicts.map((verdict) => ({ name, conversations: group, ...verdict }))]
  } finally {
    await Promise.all([ours.quit(), plain?.quit()])
  }
}

/** Holds the conversations, and reloads or stops the server meanwhile if their setting says so. */
async function holdInSetting(
  site: Site,
  server: ConversationServer,
  group: readonly Conversation[],
) {
  const { setting } = (group[0] as Conversation).plan
  if (isSharedDrain(setting))
    return holdWithSecondParty(server, group, (...args) => holdAll(site, server, ...args))
  const onBegun = setting === 'reload' ? () => server.reload() : undefined
  return { records: await holdAll(site, server, group, onBegun), faults: [] }
}

async function holdAll(
  { records }: Site,
  server: ConversationServer,
  group: readonly Conversation[],
  onBegun?: () => Promise<void>,
): Promise<Records[]> {
  const ids = group.map(({ plan }) => records.addPlan(plan))
  let cancelDeadline = () => {}
  const deadline = new Promise<void>((resolve) => {
    cancelDeadline = setAdjustedTimeout(conversationTimeoutMs, resolve)
  })
  // The judge reports whatever did not happen.
  const waitBriefly = (event: Promise<unknown>) => withTimeout(event, 'a record').catch(() => {})
  const reloaded = onBegun
    ? waitBriefly(Promise.all(ids.map((id) => records.waitFor(id)))).then(onBegun)
    : Promise.resolve()

  async function hold(conversation: Conversation, at: number): Promise<Records> {
    const { plan, transport } = conversation
    const id = ids[at] as number
    const closed = () => records.waitFor(id, ({ ending }) => ending === 'closed')
    const client = await converse(conversation, id, server.addressOf(transport), {
      begun: () => records.waitFor(id),
      closed,
      uploaded: () => waitBriefly(records.waitFor(id, (it) => it.received.bytes >= plan.upload)),
      reloaded,
      deadline,
    })
    if (client.ending === 'left') await waitBriefly(closed())
    return { client, server: records.read(id) }
  }

  try {
    if (group[0]?.plan.setting !== 'crash')
      return (await Promise.all([Promise.all(group.map(hold)), reloaded]))[0]
    // A crash takes the other conversations of its kid along.
    const all: Records[] = []
    for (const [at, conversation] of group.entries()) all.push(await hold(conversation, at))
    return all
  } finally {
    cancelDeadline()
  }
}

function describe({ plan }: Conversation, { client, server }: Records): string {
  const status = client.status === undefined ? '' : `${client.status} and `
  const serverPart = server
    ? `got ${server.received.bytes} of ${plan.upload} (${server.ending})`
    : 'got no request'
  return `the client got ${status}${client.received.bytes} of ${plan.answer} bytes (${client.ending}), the server ${serverPart}`
}

export function formatResult({ name, fault, details }: Result): string {
  return `${name}: ${fault}: ${details}`
}
