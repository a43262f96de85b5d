/** What the event `health` makes of a scripted server's report, and when it reads none. */

import { type Test, test } from 'tap'
import { emitHealthEvents } from '../../../../src/features/admin/health-events.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { createCollector } from './scripted-collector.js'

function createEmitter(t: Test, { hasAdmin = false, hasListener = true } = {}) {
  const scripted = createCollector(t)
  const { clock, server, state, inputs, collector } = scripted
  const events: string[] = []
  Object.assign(server.reporter, { emit: server.emit.bind(server) })
  Object.assign(server.parent ?? {}, {
    outputFlushed: Promise.resolve(),
    processOf: () => ({ output: { lastError: { message: 'boom', readAt: clock.now } } }),
  })
  if (hasListener)
    server.on('health', ({ kind, title, error }) => events.push(`${kind}: ${title} (${error})`))
  const feature = emitHealthEvents(server.view, inputs, hasAdmin ? collector : undefined)
  return {
    ...scripted,
    crashKid: () => feature.onKidExit?.(1, { code: 1, signal: null }, 'crashed'),
    setCrashLoop(isOn: boolean): void {
      state.pool.crashLoop.endsAt = isOn ? Number.POSITIVE_INFINITY : 0
    },
    /** Returns the events of a tick after this delay. */
    async tick(delayMs = 1_000): Promise<string[]> {
      clock.now += delayMs
      feature.onTick?.()
      await server.parent?.outputFlushed
      return events.splice(0)
    },
  }
}

test('health event: a crash loop is reported once with its error, and the recovery without', async (t) => {
  const { crashKid, setCrashLoop, tick } = createEmitter(t)
  t.strictSame(await tick(), [])
  crashKid()
  setCrashLoop(true)
  t.strictSame(await tick(), ['bad: Kids keep crashing (boom)'])
  t.strictSame(await tick(), [])
  setCrashLoop(false)
  t.strictSame(await tick(), [])
  t.match(await tick(30_000), [/^good: \w+ \(\)$/])
})

test('health event: omits the error of a crash that was a minute ago', async (t) => {
  const { crashKid, setCrashLoop, tick } = createEmitter(t)
  crashKid()
  setCrashLoop(true)
  t.strictSame(await tick(60_000), ['bad: Kids keep crashing ()'])
})

for (const title of ['Low on memory', 'The machine is too busy']) {
  test(`health event: "${title}" hides no overload, which hides no crash loop`, async (t) => {
    const { inputs, collector, setCrashLoop, tick } = createEmitter(t, { hasAdmin: true })
    const isMemory = title === 'Low on memory'
    const machine = { limit: 100, used: isMemory ? 99 : 0, missed: isMemory ? 0 : 100 }
    inputs.readMemoryLimit = () => machine
    collector.takeSample()
    replaceProperties(t, collector.sampleHistory, {
      mean: (_: number, read: (sample: object) => number) =>
        read({ load: 0, kidsLoad: 0, missed: machine.missed }),
    })
    t.strictSame(await tick(), [`bad: ${title} ()`])
    Object.assign(machine, { used: 0, missed: 0 })
    inputs.currentOverload = () => ({ beganAt: 1, lastSeenAt: 1 })
    t.strictSame(await tick(), ['bad: Overloaded ()'])
    setCrashLoop(true)
    t.strictSame(await tick(), ['bad: Kids keep crashing ()'])
  })
}

test('health event: a lack of slots names the remedy, and hides no crash loop', async (t) => {
  const { inputs, setCrashLoop, tick } = createEmitter(t)
  inputs.suggestedSlots = () => 100
  t.strictSame(await tick(), ['bad: Overloaded: every slot is taken; try --slots 100 ()'])
  setCrashLoop(true)
  t.strictSame(await tick(), ['bad: Kids keep crashing ()'])
})

test('health event: a first start is reported only if it is retried', async (t) => {
  const { server, state, setCrashLoop, tick } = createEmitter(t)
  server.state = 'starting'
  setCrashLoop(true)
  t.strictSame(await tick(), [])
  state.settings.retriesStart = true
  t.strictSame(await tick(), ['bad: Kids keep crashing ()'])
})

test('health event: a scheduled job has not recovered while its next run lasts', async (t) => {
  const { inputs, tick } = createEmitter(t)
  const schedule = { lastRun: { outcome: 'failed' } }
  Object.assign(inputs, { statusSources: [{ serverStats: () => ({ schedule }) }] })
  t.strictSame(await tick(), ['bad: The last run failed ()'])
  Object.assign(schedule, { runningSince: 1 })
  t.strictSame([...(await tick()), ...(await tick(60_000))], [])
})

test('health event: samples the machine itself if there is no admin interface', async (t) => {
  const { inputs, tick } = createEmitter(t)
  inputs.readMemoryLimit = () => ({ limit: 100, used: 99 })
  t.strictSame(await tick(), ['bad: Low on memory ()'])
})

test('health event: does not count a crash again that the admin interface records', async (t) => {
  const { collector, crashKid } = createEmitter(t, { hasAdmin: true })
  crashKid()
  t.equal(collector.crashTracker.report.count, 0)
})

test('health event: without a listener, no collector subscribes to the server', async (t) => {
  const { server, crashKid, tick } = createEmitter(t, { hasListener: false })
  const listenerCount = server.listenerCount('reload')
  crashKid()
  await tick()
  t.equal(server.listenerCount('reload'), listenerCount)
})
