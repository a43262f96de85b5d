/** Tests the simulator's virtual clock and CPU scheduler. */

import t from 'tap'
import { Clock, tickMs } from '../../../../src/tools/simulate/clock.js'
import {
  nothingToRun,
  SimulatedMachine,
  SimulatedProcess,
} from '../../../../src/tools/simulate/machine.js'
import { Random } from '../../../suites/explore/random.js'

t.test('Clock: runs callbacks in time order, with ties in scheduling order', async (t) => {
  const clock = new Clock()
  const random = new Random(1, 'times')
  const firedEvents: number[][] = []
  for (let entry = 0; entry < 1_000; entry++) {
    const at = random.upTo(50)
    clock.schedule(at, () => firedEvents.push([at, entry]))
  }
  while (clock.runNext());
  const sorted = [...firedEvents].sort(([a = 0, x = 0], [b = 0, y = 0]) => a - b || x - y)
  t.equal(firedEvents.length, 1_000)
  t.strictSame(firedEvents, sorted)
})

t.test('Clock: ignores an infinite delay, and rounds a tiny one up to one tick', async (t) => {
  const clock = new Clock()
  clock.schedule(Number.POSITIVE_INFINITY, () => t.fail('the callback must never run'))
  t.equal(clock.runNext(), false)
  clock.schedule(tickMs / 3, () => {})
  t.equal(clock.nextDueAt, tickMs)
})

/** A process that uses a given amount of CPU time and then sleeps. */
class BusyProcess extends SimulatedProcess {
  doneAt = 0
  left: number
  constructor(
    readonly clock: Clock,
    machine: SimulatedMachine,
    cpuMs: number,
  ) {
    super(machine)
    this.left = cpuMs
  }

  runStep(): number {
    const cpuMs = this.left
    this.left = 0
    if (cpuMs > 0) return cpuMs
    this.doneAt = Math.round(this.clock.now)
    return nothingToRun
  }
}

/** Starts processes with these CPU needs together, and returns when each one finishes. */
function doneAt(
  cores: number,
  cpuMs: readonly number[],
  during?: (all: BusyProcess[], clock: Clock) => void,
) {
  const clock = new Clock()
  const machine = new SimulatedMachine(clock, cores)
  const processes = cpuMs.map((each) => new BusyProcess(clock, machine, each))
  for (const process of processes) machine.wake(process)
  during?.(processes, clock)
  while (clock.runNext());
  return processes.map((process) => process.doneAt)
}

t.test('SimulatedMachine: shares the CPUs among processes', async (t) => {
  t.strictSame(doneAt(2, [100, 100]), [100, 100], 'each process has its own CPU')
  t.strictSame(doneAt(1, [100, 100]), [200, 201], 'they take turns')
  t.strictSame(
    doneAt(1, [100, 10]),
    [110, 22],
    'a short process does not wait for a long one to finish',
  )
})

t.test('SimulatedMachine: a stopped, blocked or killed process gives up its CPU', async (t) => {
  const stopFirst = ([first]: BusyProcess[], clock: Clock) => {
    clock.schedule(10, () => {
      if (first) first.isStopped = true
    })
    clock.schedule(500, () => first?.machine.continueProcess(first))
  }
  const [stopped = 0, other = 0] = doneAt(1, [100, 100], stopFirst)
  t.ok(other < 115 && stopped > 580, `${other} and ${stopped}`)
  const blockFirst = ([first]: BusyProcess[]) => {
    if (first) first.blockForMs = 50
  }
  t.strictSame(doneAt(1, [10, 100], blockFirst), [74, 110], 'others run while it is blocked')
  const killFirst = ([first]: BusyProcess[], clock: Clock) => {
    clock.schedule(10, () => {
      if (first) first.state = 'gone'
    })
  }
  const [killed, left = 0] = doneAt(1, [100, 100], killFirst)
  t.equal(killed, 0)
  t.ok(left < 115, `${left}`)
})
