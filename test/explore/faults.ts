/** The faults and operator actions that are injected into a simulated server at random times. */

import type { Kid as KidRecord } from '../../src/core/kids/kid-record.js'
import { PARKED_SEQ } from '../../src/protocol/limits.js'
import { formatStatus, type Status } from '../../src/protocol/statuses.js'
import { tick } from '../../src/tools/simulate/clock.js'
import type { Kid } from '../../src/tools/simulate/kid.js'
import { fds } from '../../src/tools/simulate/kid-world.js'
import { asleep, Process } from '../../src/tools/simulate/machine.js'
import type { Server } from '../../src/tools/simulate/server.js'
import type { Random } from './random.js'

/** The conditions that faults change temporarily. */
export interface Conditions {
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
  readonly failing: Map<Kid, string>
  /** The numbers of the kids that have violated the protocol on purpose. */
  readonly guilty: Set<number>
}

export const fair: Omit<Conditions, 'failing' | 'guilty'> = {
  ...{
    acceptFails: undefined,
    load: 30,
    impatient: 0,
    slow: 0,
    burst: 1,
    heldUntil: 0,
    starvedUntil: 0,
  },
}

/** Another program that occupies a CPU, possibly without being preempted. */
class Hog extends Process {
  override isFirst = false
  left = 0
  act(): number {
    return --this.left < 0 ? asleep : 4
  }
}

export interface Story {
  /** No more faults are injected. */
  isOver: boolean
  readonly server: Server
  readonly now: Conditions
}

type Happening = (story: Story, random: Random, kid: Kid | undefined) => void

/** Stops a process for `milliseconds`. */
function stop(
  { clock, machine }: Server,
  process: Process | undefined,
  milliseconds: number,
): void {
  if (process === undefined || process.isStopped) return
  process.isStopped = true
  clock.after(milliseconds, () => machine.continue(process))
}

/** Changes conditions for `milliseconds`. */
function change({ server, now }: Story, milliseconds: number, changes: Partial<Conditions>): void {
  Object.assign(now, changes)
  const names = Object.keys(changes) as (keyof typeof fair)[]
  const before = Object.fromEntries(names.map((name) => [name, fair[name]]))
  server.clock.after(milliseconds, () => void Object.assign(now, before))
}

const hasKid = (happening: (story: Story, random: Random, kid: Kid) => void): Happening => {
  return (story, random, kid) => kid && happening(story, random, kid)
}

/**
 * Invalid statuses: for orders that the kid never had, or with counts that exceed what it holds.
 */
export function nonsense(record: KidRecord | undefined): Status[] {
  const seqs = [1e9, record?.order?.seq ?? 1e9, record?.holds[0]?.seq ?? 1e9, PARKED_SEQ]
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
  'kids die': [400, hasKid((_story, _random, kid) => kid.die())],
  'kids talk nonsense': [
    200,
    hasKid(({ server, now }, random, kid) => {
      if (!kid.isUp || kid.world.statuses.isEnded) return
      now.guilty.add(kid.number)
      const said = random.of(nonsense(server.parent.state.kids.get(kid.number)))
      kid.world.writeText(fds.statuses, formatStatus(said))
    }),
  ],
  'kids close their pipes': [
    400,
    hasKid(({ server, now }, _random, kid) => {
      const { orders, statuses } = kid.world
      if (statuses.isEnded) return
      now.guilty.add(kid.number)
      orders.isEnded = true
      statuses.isEnded = true
      kid.world.hear = undefined
      server.wrote(kid.number)
    }),
  ],
  'kids cannot accept': [
    500,
    hasKid(({ now }, random, kid) => {
      now.guilty.add(kid.number)
      now.failing.set(kid, random.of(['EAGAIN', 'EBADF', 'EINVAL', 'EMFILE']))
    }),
  ],
  'kids answer late': [
    20,
    hasKid(({ server }, random, kid) =>
      stop(server, server.processes.get(kid), random.between(1, 60)),
    ),
  ],
  'kids are stopped': [
    2_000,
    hasKid(({ server }, random, kid) => {
      stop(server, server.processes.get(kid), random.of([500, 1_500, 6_000, 40_000]))
    }),
  ],
  'kids block': [
    100,
    hasKid(({ server }, random, kid) => {
      server.processes.get(kid)?.events.push(() => {
        const process = server.processes.get(kid)
        if (process !== undefined) process.standsFor = random.of([3, 20, 300, 1_200])
        return tick
      })
      server.told(kid.number)
    }),
  ],
  'kids start slowly': [
    3_000,
    (story, random) => change(story, 2_000, { load: random.of([500, 3_000, 11_000]) }),
  ],
  'kids do not start': [5_000, (story) => change(story, 1_000, { load: undefined })],
  'the parent is held up': [
    300,
    ({ server }, random) => stop(server, server.process, random.of([2, 20, 200, 1_500])),
  ],
  'the machine sleeps': [
    5_000,
    ({ server }, random) => {
      const sleep = random.of([150, 3_000, 60_000])
      for (const process of [server.process, ...server.processes.values()])
        stop(server, process, sleep)
    },
  ],
  'others take the cores': [
    1_000,
    ({ server }, random) => {
      const hog = new Hog(server.machine)
      hog.left = random.upTo(500)
      server.machine.stir(hog)
    },
  ],
  'kids have no core': [
    600,
    ({ server, now }, random) => {
      // Leave kids equally long to work between two periods of starvation.
      if (server.now < now.starvedUntil) return
      const lasts = random.of([100, 1_000, 4_000])
      now.starvedUntil = server.now + 2 * lasts
      for (let core = 0; core < server.place.cores; core++) {
        const hog = new Hog(server.machine)
        hog.isFirst = true
        hog.left = lasts / 4
        server.machine.stir(hog)
      }
    },
  ],
  'pipes are small': [
    100,
    hasKid(({ server }, random, kid) => {
      // Room for at least one line, so that an order fits into an empty pipe.
      kid.world.orders.size = random.of([20, 30, 60, 4_000])
      kid.world.statuses.size = random.of([10, 100, 800])
      // The pipe may have room again now.
      server.told(kid.number)
    }),
  ],
  'accepts fail': [
    1_000,
    (story, random) => {
      const code = random.of(['EMFILE', 'ENFILE', 'ECONNABORTED', 'ENOMEM', 'EPERM'])
      change(story, random.of([5, 200]), {
        acceptFails: { code, percent: random.of([5, 50, 100]) },
      })
    },
  ],
  'the database is held up': [
    300,
    (story, random) => {
      const lasts = random.upTo(200)
      change(story, lasts, { heldUntil: story.server.now + lasts })
    },
  ],
  'clients come in bursts': [
    200,
    (story, random) => change(story, 50, { burst: random.between(2, 60) }),
  ],
  'clients go while they wait': [
    500,
    (story, random) => change(story, 300, { impatient: random.of([5, 100]) }),
  ],
  'clients send half a request': [500, (story) => change(story, 300, { slow: 30 })],
  reloads: [
    1_500,
    ({ server: { parent } }) => parent.tell({ type: 'reload', settings: parent.state.settings }),
  ],
  'the pool is resized': [
    500,
    ({ server: { parent } }, random) => parent.tell({ type: 'resize', by: random.of([1, -1]) }),
  ],
  'the server is parked': [
    4_000,
    ({ server: { parent, clock } }, random) => {
      parent.tell({ type: 'park' })
      const { settings } = parent.state
      clock.after(random.upTo(300), () => parent.tell({ type: 'reload', settings }))
    },
  ],
  'an operator meddles': [
    300,
    ({ server }, random, kid) => {
      const type = random.of(['recycle', 'kill', 'ask', 'fat', 'turnAway'] as const)
      if (type === 'turnAway') server.parent.tell({ type, listener: 0, count: random.upTo(5) })
      else if (kid === undefined || !server.parent.state.kids.has(kid.number)) return
      else if (type === 'kill') server.parent.kill(kid.number)
      else if (type !== 'fat') server.parent.tell({ type, kid: kid.number })
      else if (kid.isUp) {
        server.parent.tell({ type: 'recycle', kid: kid.number, reason: 'maxRss: 300 MB' })
      }
    },
  ],
} satisfies Record<string, readonly [number, Happening]>

export type Fault = keyof typeof faults

/** Injects one kind of fault repeatedly until the simulation is over. */
export function begin(fault: Fault, story: Story, random: Random): void {
  const [every, happen]: readonly [number, Happening] = faults[fault]
  const { clock, kids, parent } = story.server
  const next = () => {
    clock.after(random.between(1, 2 * every), () => {
      if (story.isOver || parent.state.phase === 'stopped') return
      happen(
        story,
        random,
        [...kids.values()].filter(({ isAlive }) => isAlive)[random.upTo(kids.size)],
      )
      next()
    })
  }
  next()
}
