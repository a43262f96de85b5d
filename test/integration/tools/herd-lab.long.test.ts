/**
 * End-to-end tests of the herd lab: it detects a thundering herd, leaves no process behind, and
 * keeps partial results.
 */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { close } from '../../../src/system/descriptors.js'
import { childPids } from '../../../src/system/processes/proc.js'
import { ClientProcess } from '../../../src/tools/herd/lab/client-process.js'
import { loadForShape } from '../../../src/tools/herd/lab/lab-load.js'
import type { MeasurementLine, ResultLine } from '../../../src/tools/herd/results.js'
import { readResults } from '../../../src/tools/herd/show/read-results.js'
import { listenOnLoopback } from '../../../src/tools/herd/system/loopback.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import {
  defaultTimeoutMs,
  isAlive,
  pidsWithEnv,
  waitUntil,
} from '../../support/harness/processes.js'
import { assertCliFails, CliRun } from '../../support/harness/run.js'

/** Generous, so that a busy machine does not fail the test. */
const timeoutMs = 120_000

function readResultLines(out: string): ResultLine[] {
  const file = join(out, 'results.jsonl')
  if (!existsSync(file)) return []
  const completeLines = readFileSync(file, 'utf8').split('\n').slice(0, -1)
  return completeLines.map((line) => JSON.parse(line))
}

function readMeasurements(out: string): MeasurementLine[] {
  return readResultLines(out).filter((line) => line.type === 'measurement')
}

function assertAllServed(t: Test, lines: readonly MeasurementLine[]): void {
  for (const { connections, failed, kidsAccepted, strategy, kids } of lines) {
    const totalAccepted = kidsAccepted.reduce((sum, count) => sum + count, 0)
    t.match(
      { failed, all: totalAccepted },
      { failed: 0, all: connections },
      `${strategy}, ${kids}: all served`,
    )
  }
}

/**
 * The lab's surviving processes, including orphans. Their environment contains the path of its
 * shared memory.
 */
function survivingPids(lab: number): number[] {
  return pidsWithEnv(`/proc/${lab}/fd/`)
}

test('herd benchmark: context switches grow with the number of kids only for poll and epoll', async (t) => {
  const herdStrategies = ['poll', 'epoll']
  const flatStrategies = ['accept', 'epollexclusive', 'reuseport', 'command', 'queue']
  const outDirectory = join(shortTempDirectory(t), 'new')
  const strategies = ['--strategies', [...herdStrategies, ...flatStrategies].join()]
  const size = ['--shapes', 'trickle', '--kids', '1,8', '--rounds', '1', '--seconds', '0.1']
  const run = new CliRun(t, ['herd', ...strategies, ...size, '--seed', '1', '--out', outDirectory])
  t.equal(await run.end(t, timeoutMs), 0)
  t.strictSame(survivingPids(run.pid), [], 'no kid is left')
  const measurements = readMeasurements(outDirectory)
  const unavailableLines = readResultLines(outDirectory).filter(
    (line) => line.type === 'unavailable',
  )
  for (const { strategy, reason } of unavailableLines)
    t.comment(`${strategy} is not tried: ${reason}`)
  t.equal(
    measurements.length,
    2 * (herdStrategies.length + flatStrategies.length - unavailableLines.length),
  )
  assertAllServed(t, measurements)
  for (const { connections, strategy, kids, queueDepth } of measurements) {
    t.ok(connections > 0, `${strategy}, ${kids}: ${connections} connections`)
    const hasQueueDepth = queueDepth.length > 0 && queueDepth.length <= 200
    t.ok(hasQueueDepth, `${strategy}, ${kids}: ${queueDepth.length} backlog samples`)
  }
  const switchesFor = (strategy: string, kids: number) => {
    const line = measurements.find((line) => line.strategy === strategy && line.kids === kids)
    return line?.perConnection.kidSwitchesVoluntary
  }
  for (const strategy of [...herdStrategies, ...flatStrategies]) {
    const [one, eight] = [switchesFor(strategy, 1), switchesFor(strategy, 8)]
    if (one === undefined || eight === undefined) continue
    const message = `${strategy}: ${one} switches per connection with 1 kid, ${eight} with 8`
    if (herdStrategies.includes(strategy)) t.ok(eight >= 4 * one, message)
    else t.ok(eight <= 2 * one + 1.5, message)
  }
  for (const strategy of ['command', 'queue']) {
    const line = measurements.find((line) => line.strategy === strategy)
    t.ok(Number(line?.perConnection.parentSwitchesVoluntary) > 0.5, `${strategy} has a parent`)
  }
  t.strictSame(
    readResults(join(outDirectory, 'results.jsonl')),
    readResultLines(outDirectory),
    'every field that was written reads back',
  )
  t.match(run.stdout, /\ntrickle, 8 kids: /)
  t.ok(existsSync(join(outDirectory, 'report.html')))
})

test('herd --json: prints one object, with the records that --out saves', async (t) => {
  const out = shortTempDirectory(t)
  const size = ['--shapes', 'trickle', '--kids', '8', '--rounds', '1', '--seconds', '0.1']
  const run = new CliRun(t, ['herd', '--json', '--strategies', 'accept', ...size, '--out', out])
  t.equal(await run.end(t, timeoutMs), 0)
  const { verdict, strategies, records } = JSON.parse(run.stdout)
  t.match(verdict, /^Verdict: with 8 idle kids/)
  t.match(strategies, [{ strategy: 'accept', kids: 8, switchesPerConnection: { median: Number } }])
  t.strictSame(records, readResultLines(out))
})

test('herd benchmark: on SIGINT, prints and saves the results so far', async (t) => {
  const outDirectory = shortTempDirectory(t)
  const loadArgs = [
    '--kids',
    '2',
    '--rounds',
    '100',
    '--seconds',
    '0.1',
    '--shapes',
    'trickle,burst',
  ]
  const run = new CliRun(t, [
    'herd',
    '--strategies',
    'queue,preforkd',
    ...loadArgs,
    '--out',
    outDirectory,
  ])
  let size = 0
  const hasEnoughResults = () => {
    const now = statSync(join(outDirectory, 'results.jsonl'), { throwIfNoEntry: false })?.size ?? 0
    // This is polled a thousand times per second, so parse the file only when it has grown.
    if (now === size) return false
    size = now
    return new Set(readMeasurements(outDirectory).map(({ strategy }) => strategy)).size === 2
  }
  await waitUntil(() => hasEnoughResults() || !isAlive(run.pid), 'a measurement of each', timeoutMs)
  run.signal('SIGINT')
  t.equal(await run.end(t, timeoutMs), 0)
  t.strictSame(survivingPids(run.pid), [], 'no kid is left')
  t.match(run.stderr, /interrupted; the results are partial/)
  t.match(run.stdout, /\ntrickle, 2 kids: /)
  t.ok(existsSync(join(outDirectory, 'report.html')))
  assertAllServed(t, readMeasurements(outDirectory))
  const message = `--out ${outDirectory} already contains a results.jsonl: choose another directory`
  await assertCliFails(t, ['herd', '--out', outDirectory], 2, message)
})

test('herd load client: connections that a server cannot keep up with fail in time', async (t) => {
  const { fd, port } = listenOnLoopback(0, 4096, { reusePort: false })
  const client = new ClientProcess()
  t.teardown(() => client.stop().finally(() => close(fd)))
  // Four times as many connections as may be open at once, and nobody accepts them.
  const plan = loadForShape('open', { kids: 1, clients: 1, rate: 20_000 })
  const result = await client.generateLoad({ ...plan, port, durationMs: 100, seed: 1 })
  t.equal(result.answeredCount, 0)
  t.ok(result.failedCount > 1_500, `${result.failedCount} failed`)
})

test('herd benchmark: on SIGKILL, its kids and its load client die with it', async (t) => {
  const size = ['--kids', '4', '--seconds', '60', '--shapes', 'saturate']
  const run = new CliRun(t, ['herd', '--strategies', 'command', ...size])
  const listChildren = () => childPids(run.pid)
  // Four kids, their parent, and the client.
  await waitUntil(() => listChildren().length === 6 || !isAlive(run.pid), 'all to run', timeoutMs)
  const pids = listChildren()
  t.equal(pids.length, 6)
  run.signal('SIGKILL')
  t.equal(await run.end(t, timeoutMs), 'SIGKILL')
  await waitUntil(() => !pids.some(isAlive), 'all to end', defaultTimeoutMs)
  t.strictSame(survivingPids(run.pid), [])
})

/**
 * Fails the third spawn and throws in the fourth, so that the lab stops before Node.js has reported
 * the failure. A `kill()` of the failed child is only printed.
 */
const failingSpawn = `
  const { prototype } = require('node:child_process').ChildProcess
  const { spawn } = prototype
  let count = 0
  prototype.spawn = function (options) {
    if (++count < 3) return spawn.call(this, options)
    if (count > 3) throw new Error('spawned no more')
    this.kill = () => console.error('killed without a pid')
    return spawn.call(this, { ...options, file: '/nonexistent' })
  }`

test('herd benchmark: a process that could not be spawned is not signalled', async (t) => {
  const preload = join(t.testdir({ 'fails.cjs': failingSpawn }), 'fails.cjs')
  const args = ['herd', '--strategies', 'reuseport', '--shapes', 'saturate', '--kids', '4']
  const run = new CliRun(t, args, { flags: ['-r', preload], cwd: shortTempDirectory(t) })
  t.not(await run.end(t, timeoutMs), 0)
  t.match(run.stderr, 'spawned no more')
  t.notMatch(run.stderr, 'killed without a pid')
})
