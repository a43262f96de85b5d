/**
 * Group B: protocol fuzzing, for what the hand-written cases miss. Kids send random lines to the
 * parser and core, and to a real parent.
 */

import assert from 'node:assert/strict'
import { LineSplitter } from '../../../../src/protocol/line-splitter.js'
import { formatStatus, parseStatus } from '../../../../src/protocol/statuses.js'
import { pollUntilEmpty } from '../../../support/harness/final-checks.js'
import { isAllowedStatus } from '../../../unit/core/protocol-oracle.js'
import { Scenario } from '../../../unit/core/scenario.js'
import { fuzzFrames } from '../../../unit/features/serving/messages/ipc/mutate.js'
import { corruptBytes } from '../corrupt.js'
import { scriptedKidOptions, toHex } from '../kids.js'
import { oneOf, type Random, randomInt, randomLine, randomNoise } from '../random-lines.js'
import type { Row } from '../row.js'
import { skipForForeignKids, skipReload } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

const streamCount = 1_000
const frameStreamCount = 10_000
const hostileKids = 40
const specialBytes = Buffer.from(' \n\r\t\0-09')

/**
 * Steps that put the hostile kid 1 into each possible state. Kid 2 behaves and holds a connection.
 */
const stateSetups: readonly ((scene: Scenario) => unknown)[] = [
  () => {},
  (scene) => scene.receiveLine(1, 'leaving tired'),
  (scene) => scene.receiveLine(1, 'nonsense'),
  (scene) => scene.receiveLine(1, `detach ${scene.kid(1).activeBatches[0]?.seq} 1`),
  (scene) => scene.receiveLine(1, `park ${scene.kid(1).activeBatches[0]?.seq} 1`),
  (scene) => scene.arriveAndTurn(2),
  (scene) => {
    scene.arriveAndTurn(2)
    scene.advance(6)
  },
  (scene) => {
    scene.receiveLine(1, `park ${scene.kid(1).activeBatches[0]?.seq} 1`)
    scene.arriveAndTurn(2)
    scene.receiveLine(1, 'resume 1 1')
  },
]

function randomScene(random: Random): Scenario {
  const settings = { startKids: 2, maxKids: 2, slots: 3, minSpare: 0 }
  if (random() < 0.1) {
    const scene = new Scenario(settings)
    for (let turn = 0; turn < 2; turn++) scene.turn()
    scene.receiveLine(2, 'idle 3')
    return scene
  }
  const scene = Scenario.ready(settings)
  scene.arriveAndTurn(2)
  for (const kid of [1, 2]) scene.answerOrder(kid, 1)
  scene.turn()
  oneOf(random, stateSetups)(scene)
  return scene
}

/**
 * Feeds one random stream, split at random points. The Scene checks its invariants at each step.
 * Returns false if the kid was killed.
 */
function survivesRandomStream(random: Random): boolean {
  const scene = randomScene(random)
  let isTooLong = false
  const onLine = (text: string) => {
    const status = parseStatus(text)
    if (typeof status === 'string') {
      assert.match(status, /^[\x20-\x7e]*$/, 'the error for the log is printable')
      return scene.receiveLine(1, text)
    }
    assert.equal(formatStatus(status), `${text}\n`, 'the line round-trips through the parser')
    const kid = scene.kid(1)
    const isSafe = kid.stage === 'killed' || isAllowedStatus(kid, status)
    const otherKid = structuredClone(scene.kid(2))
    const effects = scene.receiveLine(1, text)
    assert.deepEqual(scene.kid(2), otherKid, 'the other kid is not affected')
    const isBlamed = effects.some((one) => one.type === 'kill' && one.reason === 'protocol')
    assert.ok(!isSafe || !isBlamed, `${text} is legal, but the kid was killed`)
  }
  const lines = new LineSplitter(onLine, () => {
    isTooLong = true
    scene.dispatch({ type: 'protocolViolation', kid: 1, detail: 'a line is too long' })
  })
  for (let chunksLeft = randomInt(random, 1, 12); chunksLeft > 0; chunksLeft--) {
    const bytes = Buffer.from(randomChunk(scene, random), 'latin1')
    const splitOffset = randomInt(random, 0, bytes.length)
    lines.feed(bytes.subarray(0, splitOffset))
    lines.feed(bytes.subarray(splitOffset))
    if (random() < 0.3) scene.turn()
  }
  const isAlive = scene.kid(1).stage !== 'killed'
  assert.ok(!isTooLong || !isAlive, 'an overlong line kills the kid')
  scene.reap(1)
  scene.turn()
  return isAlive
}

function randomChunk(scene: Scenario, random: Random): string {
  const kid = scene.kid(1)
  const seq = (random() < 0.5 ? kid.order?.seq : undefined) ?? kid.activeBatches[0]?.seq ?? 1
  if (random() < 0.03) return randomNoise(random)
  if (random() < 0.05) return corrupt(`${randomLine(random, seq)}\n`, random)
  // Prefer lines that are legal in the current state, or no stream would get far.
  for (let tries = 0; tries < 30 && kid.stage !== 'killed'; tries++) {
    const text = randomLine(random, seq, 0)
    const status = parseStatus(text)
    if (typeof status !== 'string' && isAllowedStatus(kid, status)) return `${text}\n`
  }
  return `${randomLine(random, seq)}\n`
}

function corrupt(text: string, random: Random): string {
  return corruptBytes(Buffer.from(text, 'latin1'), specialBytes, random).toString('latin1')
}

/**
 * Lines that scripts must not send. A shutdown request would be obeyed. And a reply that happens to
 * hit the right sequence number could report 0 before an accept, which the parent cannot detect or
 * count. The `answer` command uses the real number.
 */
const forbiddenLinePattern = /shutdown|^(accepted|failed) \d{1,8} /

/**
 * What a script does with an accepted connection. The parent trusts `done`, so a script never sends
 * it for an unserved client, which no counter would record.
 */
const afterAcceptScripts: readonly string[] = [
  'die',
  'serve; say done SEQ 1',
  'serve; say done SEQ 1; say done SEQ 1',
  'say done SEQ 2',
  'say park SEQ 1; say resume SEQ 1; serve; say done SEQ 1',
  'say park SEQ 1; die',
  'say park SEQ 2',
  'say resume SEQ 1',
  'say park SEQ 1; say resume SEQ 2',
  'say skip SEQ 2',
  'say park SEQ 1; say waiting 2',
  'say park SEQ 1; say cut 0 2',
  'answer 0 1',
]

function randomCommand(random: Random): string {
  const text = randomLine(random, 1_000_000_000)
  const safeLine = forbiddenLinePattern.test(text) ? 'leaving x\n' : `${text}\n`
  const offset = oneOf(random, [-1, 0, 0, 1, 1_000])
  const count = oneOf(random, [0, 0, 1, 2, 65_535, 65_536])
  return oneOf(random, [
    `write ${toHex(safeLine)}`,
    `write ${toHex(randomNoise(random))}`,
    `write ${toHex(corrupt(safeLine, random))}`,
    `write ${toHex(safeLine.slice(0, 5))}`,
    `slowly; write ${toHex(safeLine)}`,
    `order 0.3; answer ${offset} ${count}`,
    'order 0.3; answer 0 1; say label SEQ x',
    ...[1, 2, 3].map(() => `order 0.3; take; answer 0 1; ${oneOf(random, afterAcceptScripts)}`),
    'close status',
    'close commands',
    `sleep ${randomInt(random, 1, 20)}`,
  ])
}

function randomScript(random: Random): string {
  const startupCommands = random() < 0.95 ? [`say idle ${randomInt(random, 1, 4)}`] : []
  const commands = Array.from({ length: randomInt(random, 1, 5) }, () => randomCommand(random))
  const end = oneOf(random, ['exit', 'exit', 'exit', 'die', 'linger'])
  // Without the barrier, the first deaths start the restart backoff, and the last kids never run.
  return [...startupCommands, `barrier ${hostileKids}`, ...commands, end].join('; ')
}

const noServerReason = 'the row needs no server'
const skipServerColumns = {
  TLS: noServerReason,
  program: noServerReason,
  reload: noServerReason,
  upgrade: noServerReason,
}

export const fuzzingRows: readonly Row[] = [
  {
    number: 22,
    group: 'B',
    part: 'to the core',
    fault: 'random lines and bytes',
    inject: `${streamCount} streams, in every kid state; an independent model checks each line`,
    quick: true,
    skipColumns: skipServerColumns,
    async run(testBed) {
      let aliveCount = 0
      for (let i = 0; i < streamCount; i++) if (survivesRandomStream(testBed.random)) aliveCount++
      assert.ok(
        aliveCount > streamCount / 10 && aliveCount < streamCount / 2,
        `${aliveCount} of ${streamCount} lived on`,
      )
    },
  },
  {
    number: 22,
    group: 'B',
    part: 'as messages',
    fault: 'random lines and bytes',
    inject: `${frameStreamCount} streams of corrupted frames`,
    quick: true,
    skipColumns: skipServerColumns,
    run: async (testBed) => void fuzzFrames(testBed.seed, frameStreamCount),
  },
  {
    number: 22,
    group: 'B',
    part: 'to a running parent',
    fault: 'random lines and bytes',
    inject: '40 kids with random scripts, and two that behave',
    needs: ['perl'],
    quick: true,
    skipColumns: {
      ...skipForForeignKids,
      ...skipReload,
      upgrade: 'each script must run only once',
    },
    run: runRandomScripts,
  },
]

async function runRandomScripts(testBed: TestBed): Promise<void> {
  const hostileScripts = Array.from({ length: hostileKids }, () => randomScript(testBed.random))
  const server = await testBed.serve({
    ...scriptedKidOptions(testBed, [undefined, undefined, ...hostileScripts]),
    kids: hostileScripts.length + 2,
    // Order the longest-idle kid first, so that kids that only linger also get an order.
    pick: 'fair',
    acceptTimeout: 2_000,
    connectionTimeout: 1_000,
    stopTimeout: 1_000,
    readyTimeout: 5_000,
  })
  await server.waitForStatus(
    ({ counters }) => counters.spawns >= hostileKids + 2,
    'all kids to start',
  )
  const goneKids = () => new Set(server.events('gone').map(({ kid }) => kid))
  const sendMoreClients = async () => {
    await Promise.all([1, 2, 3, 4].map(() => server.client().ended))
    return hostileScripts.filter((_, i) => !goneKids().has(i + 3))
  }
  assert.deepEqual(await pollUntilEmpty(sendMoreClients, 60_000), [], 'all hostile kids have gone')
  const { counters, stalls } = await server.status()
  assert.ok((counters.kills.protocol ?? 0) >= 5, 'several kids were killed for protocol violations')
  assert.ok(stalls.largest < 200, `the event loop stalled for ${stalls.largest} ms`)
}
