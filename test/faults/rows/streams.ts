/** Group B: what no table of lines has thought of. Kids say random things, to the reader and the core of a parent and to a real one. */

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

/** Kid 1 is the hostile one, in each state that a kid can be in; kid 2 behaves, and holds a connection. */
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

/** A stream, in pieces as reads may bring it. The scene itself judges each step; false if the kid was killed for it. */
function survives(random: Random): boolean {
  const scene = sceneOf(random)
  let isTooLong = false
  const hear = (text: string) => {
    const status = parseStatus(text)
    if (typeof status === 'string') {
      assert.match(status, /^[\x20-\x7e]*$/, 'what the log is told is printable')
      return scene.says(1, text)
    }
    assert.equal(formatStatus(status), `${text}\n`, 'nothing is read into a line')
    const kid = scene.kid(1)
    const isSafe = kid.stage === 'killed' || isLawful(kid, status)
    const other = structuredClone(scene.kid(2))
    const effects = scene.says(1, text)
    assert.deepEqual(scene.kid(2), other, 'nobody else is concerned')
    const isBlamed = effects.some((one) => one.type === 'kill' && one.reason === 'protocol')
    assert.ok(!isSafe || !isBlamed, `${text} is lawful`)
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
  assert.ok(!isTooLong || !isAlive, 'a line that is too long kills')
  scene.reaped(1)
  scene.turn()
  return isAlive
}

function pieceFor(scene: Scene, random: Random): string {
  const kid = scene.kid(1)
  const seq = (random() < 0.5 ? kid.order?.seq : undefined) ?? kid.holds[0]?.seq ?? 1
  if (random() < 0.03) return noise(random)
  if (random() < 0.05) return spoilt(`${line(random, seq)}\n`, random)
  // Mostly what is lawful now, or no stream would get far.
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
 * It asks for no stop of the server, which would be obeyed. Nor does it say, by a lucky number, that it has accepted nothing
 * and then accept: nobody finds that out, and no counter has the client. `answer` knows the number.
 */
const forbidden = /shutdown|^(accepted|failed) \d{1,8} /

/** What becomes of a connection that was accepted. Whoever says done is believed: a client that was not served would be in no counter. */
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

const inProcess = 'it needs no server'
const withoutServer = {
  ...{ TLS: inProcess, program: inProcess, reload: inProcess, upgrade: inProcess },
}

export const randomStreams: readonly Row[] = [
  {
    number: 22,
    group: 'B',
    part: 'to the core',
    fault: 'random lines and bytes',
    inject: `${streams} streams, in every state of a kid; each line is judged a second time`,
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
    inject: `${frames} streams of frames that are spoilt`,
    quick: true,
    without: withoutServer,
    run: async (bed) => void mutate(bed.seed, frames),
  },
  {
    number: 22,
    group: 'B',
    part: 'to a parent that serves',
    fault: 'random lines and bytes',
    inject: '40 kids, each with a script of its own, beside two that behave',
    needs: ['perl'],
    quick: true,
    without: { ...foreignKids, ...sameKids, upgrade: 'its kids are to play once' },
    run: playAtRandom,
  },
]

async function playAtRandom(bed: Bed): Promise<void> {
  const hostile = Array.from({ length: hostileKids }, () => scriptOf(bed.random))
  const server = await bed.serve({
    ...played(bed, [undefined, undefined, ...hostile]),
    kids: hostile.length + 2,
    // Whoever was idle longest is next, so that nobody who only lingers is forgotten.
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
  assert.ok((counters.kills.protocol ?? 0) >= 5, 'many were killed for what they said')
  assert.ok(stalls.largest < 200, `the loop was held up for ${stalls.largest} ms`)
}
