/**
 * End-to-end tests of the herd lab: it detects a thundering herd, leaves no process behind, and
 * keeps partial results.
 */

import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { kidsOf } from '../../../src/tools/herd/lab/processes.js'
import type { MeasurementLine, ResultLine } from '../../../src/tools/herd/results.js'
import { shortDirectory } from '../../harness/places.js'
import { isAlive, patience, until, withEnvironment } from '../../harness/processes.js'
import { Run, refused } from '../../harness/run.js'

/** Generous, so that a busy machine does not fail the test. */
const limit = 120_000

function linesOf(out: string): ResultLine[] {
  const file = join(out, 'results.jsonl')
  if (!existsSync(file)) return []
  const whole = readFileSync(file, 'utf8').split('\n').slice(0, -1)
  return whole.map((line) => JSON.parse(line))
}

function measurements(out: string): MeasurementLine[] {
  return linesOf(out).filter((line) => line.type === 'measurement')
}

function allServed(t: Test, lines: readonly MeasurementLine[]): void {
  for (const { connections, failed, kidsAccepted, strategy, kids } of lines) {
    const all = kidsAccepted.reduce((sum, count) => sum + count, 0)
    t.match({ failed, all }, { failed: 0, all: connections }, `${strategy}, ${kids}: all served`)
  }
}

/**
 * The lab's surviving processes, including orphans. Their environment contains the path of its
 * shared memory.
 */
function leftOf(lab: number): number[] {
  return withEnvironment(`/proc/${lab}/fd/`)
}

t.test('herd: context switches grow with the number of kids only for poll and epoll', async (t) => {
  const grow = ['poll', 'epoll']
  const stay = ['accept', 'epollexclusive', 'reuseport', 'command', 'queue']
  const out = join(shortDirectory(t), 'new')
  const strategies = ['--strategies', [...grow, ...stay].join()]
  const size = ['--shapes', 'trickle', '--kids', '1,8', '--rounds', '1', '--seconds', '0.1']
  const run = new Run(t, ['herd', ...strategies, ...size, '--seed', '1', '--out', out])
  t.equal(await run.end(t, limit), 0)
  t.strictSame(leftOf(run.pid), [], 'no kid is left')
  const found = measurements(out)
  const missing = linesOf(out).filter((line) => line.type === 'unavailable')
  for (const { strategy, reason } of missing) t.comment(`${strategy} is not tried: ${reason}`)
  t.equal(found.length, 2 * (grow.length + stay.length - missing.length))
  allServed(t, found)
  for (const { connections, strategy, kids, queueDepth } of found) {
    t.ok(connections > 0, `${strategy}, ${kids}: ${connections} connections`)
    const known = queueDepth.length > 0 && queueDepth.length <= 200
    t.ok(known, `${strategy}, ${kids}: ${queueDepth.length} backlog samples`)
  }
  const switches = (strategy: string, kids: number) => {
    const line = found.find((line) => line.strategy === strategy && line.kids === kids)
    return line?.perConnection.kidSwitchesVoluntary
  }
  for (const strategy of [...grow, ...stay]) {
    const [one, eight] = [switches(strategy, 1), switches(strategy, 8)]
    if (one === undefined || eight === undefined) continue
    const told = `${strategy}: ${one} switches per connection with 1 kid, ${eight} with 8`
    if (grow.includes(strategy)) t.ok(eight >= 4 * one, told)
    else t.ok(eight <= 2 * one + 1.5, told)
  }
  for (const strategy of ['command', 'queue']) {
    const line = found.find((line) => line.strategy === strategy)
    t.ok(Number(line?.perConnection.parentSwitchesVoluntary) > 0.5, `${strategy} has a parent`)
  }
  t.match(run.stdout, /\ntrickle, 8 kids: /)
  t.ok(existsSync(join(out, 'report.html')))
})

t.test('herd: on SIGINT, prints and saves the results so far', async (t) => {
  const out = shortDirectory(t)
  const load = ['--kids', '2', '--rounds', '100', '--seconds', '0.1', '--shapes', 'trickle,burst']
  const run = new Run(t, ['herd', '--strategies', 'queue,preforkd', ...load, '--out', out])
  let size = 0
  const enough = () => {
    const now = statSync(join(out, 'results.jsonl'), { throwIfNoEntry: false })?.size ?? 0
    // This is polled a thousand times per second, so parse the file only when it has grown.
    if (now === size) return false
    size = now
    return new Set(measurements(out).map(({ strategy }) => strategy)).size === 2
  }
  await until(() => enough() || !isAlive(run.pid), 'a measurement of each', limit)
  run.signal('SIGINT')
  t.equal(await run.end(t, limit), 0)
  t.strictSame(leftOf(run.pid), [], 'no kid is left')
  t.match(run.stderr, /interrupted; the results are partial/)
  t.match(run.stdout, /\ntrickle, 2 kids: /)
  t.ok(existsSync(join(out, 'report.html')))
  allServed(t, measurements(out))
  const sentence = `--out ${out} already contains a results.jsonl: choose another directory`
  await refused(t, ['herd', '--out', out], 2, sentence)
})

t.test('herd: on SIGKILL, its kids and its load client die with it', async (t) => {
  const size = ['--kids', '4', '--seconds', '60', '--shapes', 'saturate']
  const run = new Run(t, ['herd', '--strategies', 'command', ...size])
  const processes = () => kidsOf(run.pid)
  // Four kids, their parent, and the client.
  await until(() => processes().length === 6 || !isAlive(run.pid), 'all to run', limit)
  const all = processes()
  t.equal(all.length, 6)
  run.signal('SIGKILL')
  t.equal(await run.end(t, limit), 'SIGKILL')
  await until(() => !all.some(isAlive), 'all to end', patience)
  t.strictSame(leftOf(run.pid), [])
})
