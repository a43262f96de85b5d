/** The faults and operator actions that are injected into a simulated server at random times. */

import type { Kid as KidRecord } from '../../../src/core/kids/kid-record.js'
import { PARKED_SEQ } from '../../../src/protocol/limits.js'
import { formatStatus, type Status } from '../../../src/protocol/statuses.js'
import { tickMs } from '../../../src/tools/simulate/clock.js'
import type { SimulatedKid } from '../../../src/tools/simulate/kid.js'
import { fakeFds } from '../../../src/tools/simulate/kid-io.js'
import { nothingToRun, SimulatedProcess } from '../../../src/tools/simulate/machine.js'
import type { SimulatedServer } from '../../../src/tools/simulate/server.js'
import type { Random } from './random.js'

/** The conditions that faults change temporarily. */
export interface FaultConditions {
  /** The errno with which accept() fails, and in what percentage of calls. */
  acceptFails: { code: string; percent: number } | undefined
  /** The CPU time that kids need to start; undefined if they never come up. */
  load: number | undefined
  /**
   * The percentages of clients that disconnect while waiting, and that send their request slowly.
   */
  impatient: number
  slow: number
  /** How many clients arrive at once. */
  burst: number
  /** Until when the database does not respond, and until when no new CPU starvation begins. */
  heldUntil: number
  starvedUntil: number
  /** Kids whose accept() always fails, with the errno. */
  readonly failing: Map<SimulatedKid, string>
  /** The numbers of the kids that have violated the protocol on purpose. */
  readonly misbehaving: Set<number>
}

export const normalConditions: Omit<FaultConditions, 'failing' | 'misbehaving'> = {
  acceptFails: undefined,
  load: 30,
  impatient: 0,
  slow: 0,
  burst: 1,
  heldUntil: 0,
  starvedUntil: 0,
}

/** Another program that occupies a CPU, possibly without being preempted. */
class CpuHog extends SimulatedProcess {
  override hasPriority = false
  left = 0
  runStep(): number {
    return --this.left < 0 ? nothingToRun : 4
  }
}

export interface Simulation {
  /** No more faults are injected. */
  isOver: boolean
  readonly server: SimulatedServer
  readonly conditions: FaultConditions
}

type FaultAction = (simulation: Simulation, random: Random, kid: SimulatedKid | undefined) => void

/** Stops a process for `milliseconds`. */
function pauseProcess(
  { clock, machine }: SimulatedServer,
  process: SimulatedProcess | undefined,
  milliseconds: number,
): void {
  if (process === undefined || process.isStopped) return
  process.isStopped = true
  clock.schedule(milliseconds, () => machine.continueProcess(process))
}

/** Changes conditions for `milliseconds`. */
function changeConditions(
  { server, conditions }: Simulation,
  milliseconds: number,
  changes: Partial<FaultConditions>,
): void {
  Object.assign(conditions, changes)
  const names = Object.keys(changes) as (keyof typeof normalConditions)[]
  const before = Object.fromEntries(names.map((name) => [name, normalConditions[name]]))
  server.clock.schedule(milliseconds, () => void Object.assign(conditions, before))
}

const withKid = (
  action: (simulation: Simulation, random: Random, kid: SimulatedKid) => void,
): FaultAction => {
  return (simulation, random, kid) => kid && action(simulation, random, kid)
}

/**
 * Invalid statuses: for orders that the kid never had, or with counts that exceed what it holds.
 */
export function invalidStatuses(record: KidRecord | undefined): Status[] {
  const seqs = [1e9, record?.order?.seq ?? 1e9, record?.activeBatches[0]?.seq ?? 1e9, PARKED_SEQ]
  // Add a margin, because the kid may have a few more by the time the parent reads this.
  const count = (record?.held ?? 0) + (record?.parked ?? 0) + (record?.detached ?? 0) + 300
  const changes = ['accepted', 'done', 'cut', 'skip', 'park', 'resume', 'detach'] as const
  return [
    { type: 'idle', slots: 1 },
    { type: 'waiting', count },
    { type: 'ended', count },
    { type: 'label', seq: 1e9, text: 'nothing' },
    ...changes.flatMap((type) => seqs.map((seq) => ({ type, seq, count }))),
    ...seqs.map((seq) => ({ type: 'failed' as const, seq, count, code: 'EMFILE' })),
  ]
}

/** Each fault's mean interval in milliseconds, and its action. */
export const faults = {
  'kids die': [400, withKid((_simulation, _random, kid) => kid.killAbruptly())],
  'kids talk nonsense': [
    200,
    withKid(({ server, conditions }, random, kid) => {
      if (!kid.isUp || kid.io.statusPipe.isClosed) return
      conditions.misbehaving.add(kid.number)
      const status = random.pick(invalidStatuses(server.parent.state.kids.get(kid.number)))
      kid.io.writeText(fakeFds.statuses, formatStatus(status))
    }),
  ],
  'kids close their pipes': [
    400,
    withKid(({ server, conditions }, _random, kid) => {
      const { commandPipe, statusPipe } = kid.io
      if (statusPipe.isClosed) return
      conditions.misbehaving.add(kid.number)
      commandPipe.isClosed = true
      statusPipe.isClosed = true
      kid.io.onCommandsReadable = undefined
      server.onKidWrote(kid.number)
    }),
  ],
  'kids cannot accept': [
    500,
    withKid(({ conditions }, random, kid) => {
      conditions.misbehaving.add(kid.number)
      conditions.failing.set(kid, random.pick(['EAGAIN', 'EBADF', 'EINVAL', 'EMFILE']))
    }),
  ],
  'kids answer late': [
    20,
    withKid(({ server }, random, kid) =>
      pauseProcess(server, server.processes.get(kid), random.between(1, 60)),
    ),
  ],
  'kids are stopped': [
    2_000,
    withKid(({ server }, random, kid) => {
      pauseProcess(server, server.processes.get(kid), random.pick([500, 1_500, 6_000, 40_000]))
    }),
  ],
  'kids block': [
    100,
    withKid(({ server }, random, kid) => {
      server.processes.get(kid)?.pendingIoEvents.push(() => {
        const process = server.processes.get(kid)
        if (process !== undefined) process.blockForMs = random.pick([3, 20, 300, 1_200])
        return tickMs
      })
      server.wakeKid(kid.number)
    }),
  ],
  'kids start slowly': [
    3_000,
    (simulation, random) =>
      changeConditions(simulation, 2_000, { load: random.pick([500, 3_000, 11_000]) }),
  ],
  'kids do not start': [
    5_000,
    (simulation) => changeConditions(simulation, 1_000, { load: undefined }),
  ],
  'the parent is held up': [
    300,
    ({ server }, random) =>
      pauseProcess(server, server.parentProcess, random.pick([2, 20, 200, 1_500])),
  ],
  'the machine sleeps': [
    5_000,
    ({ server }, random) => {
      const sleepMs = random.pick([150, 3_000, 60_000])
      for (const process of [server.parentProcess, ...server.processes.values()])
        pauseProcess(server, process, sleepMs)
    },
  ],
  'others take the cores': [
    1_000,
    ({ server }, random) => {
      const hog = new CpuHog(server.machine)
      hog.left = random.upTo(500)
      server.machine.wake(hog)
    },
  ],
  'kids have no core': [
    600,
    ({ server, conditions }, random) => {
      // Leave kids equally long to work between two periods of starvation.
      if (server.now < conditions.starvedUntil) return
      const durationMs = random.pick([100, 1_000, 4_000])
      conditions.starvedUntil = server.now + 2 * durationMs
      for (let core = 0; core < server.environment.cores; core++) {
        const hog = new CpuHog(server.machine)
        hog.hasPriority = true
        hog.left = durationMs / 4
        server.machine.wake(hog)
      }
    },
  ],
  'pipes are small': [
    100,
    withKid(({ server }, random, kid) => {
      // Room for at least one line, so that an order fits into an empty pipe.
      kid.io.commandPipe.capacityBytes = random.pick([20, 30, 60, 4_000])
      kid.io.statusPipe.capacityBytes = random.pick([10, 100, 800])
      // The pipe may have room again now.
      server.wakeKid(kid.number)
    }),
  ],
  'accepts fail': [
    1_000,
    (simulation, random) => {
      const code = random.pick(['EMFILE', 'ENFILE', 'ECONNABORTED', 'ENOMEM', 'EPERM'])
      changeConditions(simulation, random.pick([5, 200]), {
        acceptFails: { code, percent: random.pick([5, 50, 100]) },
      })
    },
  ],
  'the database is held up': [
    300,
    (simulation, random) => {
      const durationMs = random.upTo(200)
      changeConditions(simulation, durationMs, { heldUntil: simulation.server.now + durationMs })
    },
  ],
  'clients come in bursts': [
    200,
    (simulation, random) => changeConditions(simulation, 50, { burst: random.between(2, 60) }),
  ],
  'clients go while they wait': [
    500,
    (simulation, random) => changeConditions(simulation, 300, { impatient: random.pick([5, 100]) }),
  ],
  'clients send half a request': [
    500,
    (simulation) => changeConditions(simulation, 300, { slow: 30 }),
  ],
  reloads: [
    1_500,
    ({ server: { parent } }) =>
      parent.dispatch({ type: 'reload', settings: parent.state.settings }),
  ],
  'the pool is resized': [
    500,
    ({ server: { parent } }, random) =>
      parent.dispatch({ type: 'resize', by: random.pick([1, -1]) }),
  ],
  'the server is parked': [
    4_000,
    ({ server: { parent, clock } }, random) => {
      parent.dispatch({ type: 'park' })
      const { settings } = parent.state
      clock.schedule(random.upTo(300), () => parent.dispatch({ type: 'reload', settings }))
    },
  ],
  'an operator meddles': [
    300,
    ({ server }, random, kid) => {
      const type = random.pick(['recycle', 'kill', 'ask', 'fat', 'shedConnections'] as const)
      if (type === 'shedConnections')
        server.parent.dispatch({ type, listener: 0, count: random.upTo(5) })
      else if (kid === undefined || !server.parent.state.kids.has(kid.number)) return
      else if (type === 'kill') server.parent.killKid(kid.number)
      else if (type !== 'fat') server.parent.dispatch({ type, kid: kid.number })
      else if (kid.isUp) {
        server.parent.dispatch({ type: 'recycle', kid: kid.number, reason: 'maxRss: 300 MB' })
      }
    },
  ],
} satisfies Record<string, readonly [number, FaultAction]>

export type Fault = keyof typeof faults

/** Injects one kind of fault repeatedly until the simulation is over. */
export function scheduleFault(fault: Fault, simulation: Simulation, random: Random): void {
  const [meanIntervalMs, inject]: readonly [number, FaultAction] = faults[fault]
  const { clock, kids, parent } = simulation.server
  const scheduleNext = () => {
    clock.schedule(random.between(1, 2 * meanIntervalMs), () => {
      if (simulation.isOver || parent.state.phase === 'stopped') return
      inject(
        simulation,
        random,
        [...kids.values()].filter(({ isAlive }) => isAlive)[random.upTo(kids.size)],
      )
      scheduleNext()
    })
  }
  scheduleNext()
}
