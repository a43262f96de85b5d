/**
 * Group B: protocol fuzzing, for what the hand-written cases miss. Kids send random lines to the
 * parser and core, and to a real parent.
 */

import assert from 'node:assert/strict'
import { LineSplitter } from '../../../src/protocol/line-splitter.js'
import { formatStatus, parseStatus } from '../../../src/protocol/statuses.js'
import { isLawful } from '../../core/lawful.js'
import { Scene } from '../../core/scene.js'
import { mutate } from '../../features/messages/ipc/mutate.js'
import { lasting } from '../../harness/at-the-end.js'
import type { Bed } from '../bed.js'
import { hex, played } from '../kids.js'
import { foreignKids, sameKids } from '../reasons.js'
import type { Row } from '../row.js'
import { spoil } from '../spoil.js'
import { between, line, noise, oneOf, type Random } from '../words.js'

const streams = 1_000
const frames = 10_000
const hostileKids = 40
const telling = Buffer.from(' \n\r\t\0-09')

/**
 * Steps that put the hostile kid 1 into each possible state. Kid 2 behaves and holds a connection.
 */
const stages: readonly ((scene: Scene) => unknown)[] = [
  () => {},
  (scene) => scene.says(1, 'leaving tired'),
  (scene) => scene.says(1, 'nonsense'),
  (scene) => scene.says(1, `detach ${scene.kid(1).holds[0]?.seq} 1`),
  (scene) => scene.says(1, `park ${scene.kid(1).holds[0]?.seq} 1`),
  (scene) => scene.rush(2),
  (scene) => {
    scene.rush(2)
    scene.pass(6)
  },
  (scene) => {
    scene.says(1, `park ${scene.kid(1).holds[0]?.seq} 1`)
    scene.rush(2)
    scene.says(1, 'resume 1 1')
  },
]

function sceneOf(random: Random): Scene {
  const settings = { startKids: 2, maxKids: 2, slots: 3, minSpare: 0 }
  if (random() < 0.1) {
    const scene = new Scene(settings)
    for (let turn = 0; turn < 2; turn++) scene.turn()
    scene.says(2, 'idle 3')
    return scene
  }
  const scene = Scene.ready(settings)
  scene.rush(2)
  for (const kid of [1, 2]) scene.answers(kid, 1)
  scene.turn()
  oneOf(random, stages)(scene)
  return scene
}

/**
 * Feeds one random stream, split at random points. The Scene checks its invariants at each step.
 * Returns false if the kid was killed.
 */
function survives(random: Random): boolean {
  const scene = sceneOf(random)
  let isTooLong = false
  const hear = (text: string) => {
    const status = parseStatus(text)
    if (typeof status === 'string') {
      assert.match(status, /^[\x20-\x7e]*$/, 'the error for the log is printable')
      return scene.says(1, text)
    }
    assert.equal(formatStatus(status), `${text}\n`, 'the line round-trips through the parser')
    const kid = scene.kid(1)
    const isSafe = kid.stage === 'killed' || isLawful(kid, status)
    const other = structuredClone(scene.kid(2))
    const effects = scene.says(1, text)
    assert.deepEqual(scene.kid(2), other, 'the other kid is not affected')
    const isBlamed = effects.some((one) => one.type === 'kill' && one.reason === 'protocol')
    assert.ok(!isSafe || !isBlamed, `${text} is legal, but the kid was killed`)
  }
  const lines = new LineSplitter(hear, () => {
    isTooLong = true
    scene.feed({ type: 'broke', kid: 1, detail: 'a line is too long' })
  })
  for (let piece = between(random, 1, 12); piece > 0; piece--) {
    const bytes = Buffer.from(pieceFor(scene, random), 'latin1')
    const cut = between(random, 0, bytes.length)
    lines.feed(bytes.subarray(0, cut))
    lines.feed(bytes.subarray(cut))
    if (random() < 0.3) scene.turn()
  }
  const isAlive = scene.kid(1).stage !== 'killed'
  assert.ok(!isTooLong || !isAlive, 'an overlong line kills the kid')
  scene.reaped(1)
  scene.turn()
  return isAlive
}

function pieceFor(scene: Scene, random: Random): string {
  const kid = scene.kid(1)
  const seq = (random() < 0.5 ? kid.order?.seq : undefined) ?? kid.holds[0]?.seq ?? 1
  if (random() < 0.03) return noise(random)
  if (random() < 0.05) return spoilt(`${line(random, seq)}\n`, random)
  // Prefer lines that are legal in the current state, or no stream would get far.
  for (let tries = 0; tries < 30 && kid.stage !== 'killed'; tries++) {
    const text = line(random, seq, 0)
    const status = parseStatus(text)
    if (typeof status !== 'string' && isLawful(kid, status)) return `${text}\n`
  }
  return `${line(random, seq)}\n`
}

function spoilt(text: string, random: Random): string {
  return spoil(Buffer.from(text, 'latin1'), telling, random).toString('latin1')
}

/**
 * Lines that scripts must not send. A shutdown request would be obeyed. And a reply that happens to
 * hit the right sequence number could report 0 before an accept, which the parent cannot detect or
 * count. The `answer` command uses the real number.
 */
const forbidden = /shutdown|^(accepted|failed) \d{1,8} /

/**
 * What a script does with an accepted connection. The parent trusts `done`, so a script never sends
 * it for an unserved client, which no counter would record.
 */
const afterwards: readonly string[] = [
  ...['die', 'serve; say done SEQ 1', 'serve; say done SEQ 1; say done SEQ 1', 'say done SEQ 2'],
  ...['say park SEQ 1; say resume SEQ 1; serve; say done SEQ 1', 'say park SEQ 1; die'],
  ...['say park SEQ 2', 'say resume SEQ 1', 'say park SEQ 1; say resume SEQ 2', 'say skip SEQ 2'],
  ...['say park SEQ 1; say waiting 2', 'say park SEQ 1; say cut 0 2', 'answer 0 1'],
]

function deed(random: Random): string {
  const text = line(random, 1_000_000_000)
  const said = forbidden.test(text) ? 'leaving x\n' : `${text}\n`
  const off = oneOf(random, [-1, 0, 0, 1, 1_000])
  const count = oneOf(random, [0, 0, 1, 2, 65_535, 65_536])
  return oneOf(random, [
    ...[`write ${hex(said)}`, `write ${hex(noise(random))}`, `write ${hex(spoilt(said, random))}`],
    ...[`write ${hex(said.slice(0, 5))}`, `slowly; write ${hex(said)}`],
    ...[`order 0.3; answer ${off} ${count}`, 'order 0.3; answer 0 1; say label SEQ x'],
    ...[1, 2, 3].map(() => `order 0.3; take; answer 0 1; ${oneOf(random, afterwards)}`),
    ...['close status', 'close commands', `sleep ${between(random, 1, 20)}`],
  ])
}

function scriptOf(random: Random): string {
  const up = random() < 0.95 ? [`say idle ${between(random, 1, 4)}`] : []
  const deeds = Array.from({ length: between(random, 1, 5) }, () => deed(random))
  const end = oneOf(random, ['exit', 'exit', 'exit', 'die', 'linger'])
  // Without the barrier, the first deaths start the restart backoff, and the last kids never run.
  return [...up, `barrier ${hostileKids}`, ...deeds, end].join('; ')
}

const inProcess = 'the row needs no server'
const withoutServer = {
  ...{ TLS: inProcess, program: inProcess, reload: inProcess, upgrade: inProcess },
}

export const randomStreams: readonly Row[] = [
  {
    number: 22,
    group: 'B',
    part: 'to the core',
    fault: 'random lines and bytes',
    inject: `${streams} streams, in every kid state; an independent model checks each line`,
    quick: true,
    without: withoutServer,
    async run(bed) {
      let alive = 0
      for (let i = 0; i < streams; i++) if (survives(bed.random)) alive++
      assert.ok(alive > streams / 10 && alive < streams / 2, `${alive} of ${streams} lived on`)
    },
  },
  {
    number: 22,
    group: 'B',
    part: 'as messages',
    fault: 'random lines and bytes',
    inject: `${frames} streams of corrupted frames`,
    quick: true,
    without: withoutServer,
    run: async (bed) => void mutate(bed.seed, frames),
  },
  {
    number: 22,
    group: 'B',
    part: 'to a running parent',
    fault: 'random lines and bytes',
    inject: '40 kids with random scripts, and two that behave',
    needs: ['perl'],
    quick: true,
    without: { ...foreignKids, ...sameKids, upgrade: 'each script must run only once' },
    run: playAtRandom,
  },
]

async function playAtRandom(bed: Bed): Promise<void> {
  const hostile = Array.from({ length: hostileKids }, () => scriptOf(bed.random))
  const server = await bed.serve({
    ...played(bed, [undefined, undefined, ...hostile]),
    kids: hostile.length + 2,
    // Order the longest-idle kid first, so that kids that only linger also get an order.
    pick: 'fair',
    acceptTimeout: 2_000,
    connectionTimeout: 1_000,
    stopTimeout: 1_000,
    readyTimeout: 5_000,
  })
  await server.statusIs(({ counters }) => counters.spawns >= hostileKids + 2, 'all kids to start')
  const gone = () => new Set(server.events('gone').map(({ kid }) => kid))
  const goOn = async () => {
    await Promise.all([1, 2, 3, 4].map(() => server.client().ended))
    return hostile.filter((_, i) => !gone().has(i + 3))
  }
  assert.deepEqual(await lasting(goOn, 60_000), [], 'all hostile kids have gone')
  const { counters, stalls } = await server.status()
  assert.ok((counters.kills.protocol ?? 0) >= 5, 'several kids were killed for protocol violations')
  assert.ok(stalls.largest < 200, `the event loop stalled for ${stalls.largest} ms`)
}
