/**
 * Random walks with the same moves as the exhaustive search, but with larger servers, skewed clocks
 * and partial reads.
 */

import type { Event } from '../../../src/core/events.js'
import { isIdle } from '../../../src/core/kids/kid-states.js'
import { isPoolMember } from '../../../src/core/kids/pool-indexes.js'
import { isNearConnectionLimit } from '../../../src/core/kids/recycling.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import type { State } from '../../../src/core/state.js'
import { countPoolMembers } from '../../unit/core/invariants.js'
import { consistencyViolations } from './consistency.js'
import { Jitter } from './jitter.js'
import { isSettled, listMoves, type Move, type MoveBudget, sendInvalidStatus } from './moves.js'
import { randomSettings } from './plan.js'
import { Random } from './random.js'
import { rangeStarts, World } from './world.js'

const never = Number.POSITIVE_INFINITY
/** A walk never uses up this budget, so every external move stays available. */
const fullBudget: MoveBudget = { connections: 1, requests: 1, faults: 1, looks: 1, reloads: 1 }
const emptyBudget: MoveBudget = { connections: 0, requests: 0, faults: 0, looks: 0, reloads: 0 }

/** The moves that end a connection or a wait. They are rarer, so that connections pile up. */
const endingMoves = /completes|loses|ends a detached|ends its wait/

/** How many moves the system may need to serve all clients. */
const maxSettleMoves = 20_000

class JitteryWorld extends World {
  readonly #jitter: Jitter

  constructor(settings: CoreSettings, random: Random) {
    super(settings, true)
    this.#jitter = new Jitter(random)
    this.isChecked = true
  }

  /** Each process has its own clock origin. */
  override clockOf(kid: number): number {
    return this.#jitter.clockOf(kid, this.now - rangeStarts.time + kid * 1_000)
  }

  override nextRead(text: string): number {
    return this.#jitter.read(text)
  }

  override slip(): number {
    return this.#jitter.slip()
  }
}

/** Other events that can happen to a server at any time. */
const otherEvents: Readonly<Record<string, (world: World, random: Random) => boolean>> = {
  'time passes for all': (world, random) => {
    world.isLate = true
    world.now += random.pick([0.5, 3, 50, 700])
    return true
  },
  'kids are continued': ({ stopped }) => {
    const { size } = stopped
    stopped.clear()
    return size > 0
  },
  'the pool is resized': ({ parent }, random) => {
    parent.dispatch({ type: 'resize', by: random.pick([1, -1]) })
    return true
  },
  'a kid is recycled': ({ parent, kids }, random) => {
    const kid = random.pick([...kids.keys()])
    if (kid !== undefined) parent.dispatch({ type: 'recycle', kid })
    return kid !== undefined
  },
  'the server is parked': ({ parent }) => {
    parent.dispatch({ type: 'park' })
    return true
  },
}

/** These matter only to an app that runs as one copy. */
const oneCopyEvents: readonly Event[] = [
  { type: 'parkAfterPredrain' },
  { type: 'upgrading', on: false },
  { type: 'skipPredrain' },
]

const oneCopySettings = { runsApp: true, reloadStep: 0, startKids: 1, minKids: 1, maxKids: 1 }

/** Takes `steps` random steps. Returns the violations, followed by the moves that led to them. */
export function walk(seed: number, steps: number): string[] {
  const random = new Random(seed, 'walk')
  const settings = randomSettings(seed)
  // With few slots, requests have to wait for each other.
  const smallPoolSettings = {
    startKids: Math.min(1, settings.startKids),
    slots: random.pick([1, 2]),
  }
  const pool =
    settings.minKids > 0 ? { ...smallPoolSettings, minKids: 1, maxKids: 1 } : smallPoolSettings
  const oneCopyRandom = new Random(seed, 'one copy')
  const isOneCopy = oneCopyRandom.chance(25)
  const world = new JitteryWorld(
    { ...settings, ...(random.chance(60) && pool), ...(isOneCopy && oneCopySettings) },
    new Random(seed, 'unkindness'),
  )
  const reloadEvent: Event = { type: 'reload', settings: world.settings }
  const path: string[] = []
  // The percentages of steps with a fault, and with an invalid status.
  const faultPercent = random.pick([0, 0, 2, 5])
  const invalidStatusPercent = random.pick([0, 0, 10])
  const takeMove = (moves: readonly Move[]): boolean => {
    const startIndex = random.upTo(moves.length - 1)
    for (let offset = 0; offset < moves.length; offset++) {
      const move = moves[(startIndex + offset) % moves.length] as Move
      if (!move.apply(world)) continue
      path.push(move.name)
      return true
    }
    return false
  }
  const movesCosting = (costs: Move['costs']) =>
    listMoves(world, fullBudget).filter((move) => move.costs === costs)
  const hasViolations = () => world.faults.push(...consistencyViolations(world)) > 0
  const describeFailure = (what: readonly string[]) => [
    ...what.slice(0, 3),
    path.slice(-60).join(', '),
  ]
  for (let step = 0; step < steps; step++) {
    const chance = random.upTo(99)
    const offender = random.chance(invalidStatusPercent)
      ? random.pick([...world.kids.values()])
      : undefined
    if (offender !== undefined && sendInvalidStatus(world, offender, random.upTo(100))) {
      path.push(`kid ${offender.number} talks nonsense`)
    }
    if (isOneCopy && oneCopyRandom.chance(4)) {
      const event = oneCopyRandom.pick([...oneCopyEvents, reloadEvent, reloadEvent])
      world.parent.dispatch(event)
      path.push(event.type)
    }
    if (chance < faultPercent) {
      const eventName = random.pick(Object.keys(otherEvents))
      if (random.chance(50)) takeMove(movesCosting('faults'))
      else if (otherEvents[eventName]?.(world, random)) path.push(eventName)
    } else if (chance < 20) takeMove(movesCosting('connections'))
    else if (chance < 45) takeMove(movesCosting('requests'))
    else if (chance === 45) takeMove(movesCosting(random.pick(['looks', 'reloads'])))
    else
      takeMove(
        listMoves(world, emptyBudget).filter(
          ({ name }) => !endingMoves.test(name) || random.chance(15),
        ),
      )
    if (hasViolations()) return describeFailure(world.faults)
  }
  const problem = settle(world, takeMove, hasViolations)
  return problem === undefined ? [] : describeFailure([...world.faults, problem])
}

/**
 * Runs without further faults, and checks that all clients are served, the pool reaches its proper
 * size, and a stop serves the backlog. Returns the first check that fails.
 */
function settle(
  world: World,
  take: (moves: readonly Move[]) => boolean,
  hasViolations: () => boolean,
): string | undefined {
  const { parent, stopped, failing, settings } = world
  const runUntil = (isDone: () => boolean) => {
    let tickedAt = world.now
    for (let step = 0; step < maxSettleMoves && !isDone(); step++) {
      take(listMoves(world, emptyBudget))
      if (hasViolations()) return false
      // While its tick is overdue, the parent takes itself for suspended, and postpones deadlines.
      if (world.now < Math.min(tickedAt + 1_000, parent.state.nextBlockedCheckAt)) continue
      tickedAt = world.now
      parent.tick()
    }
    return isDone()
  }
  stopped.clear()
  failing.clear()
  parent.dispatch({ type: 'upgrading', on: false })
  if (parent.state.phase === 'parked') parent.dispatch({ type: 'reload', settings })
  if (!runUntil(() => isSettled(world))) return 'not everyone is served'
  // None of the initial kids came up.
  if (parent.state.shutdown.gaveUp) return undefined
  if (!runUntil(() => isSettled(world) && hasRightSize(parent.state)))
    return 'the pool has a wrong size'
  for (const listener of world.backlogs.keys()) world.connect(listener)
  // The rest of the timeout belongs to the shutdown code, so the backlog is reset then.
  const end = world.now + settings.stopTimeout - Math.min(5_000, settings.stopTimeout / 3)
  const kidNumbers = [...world.kids.keys()]
  const isHonest = kidNumbers.length > 0 && kidNumbers.every((kid) => !world.misbehaving.has(kid))
  parent.stop(true)
  if (!runUntil(() => parent.state.phase === 'stopped')) return 'a stop does not end'
  // During a stop, kids that are killed or reach maxConnections are not replaced, and clients may
  // exceed the timeout.
  const { maxConnections, startKids } = settings
  if (!isHonest || maxConnections < never || startKids === 0 || world.now >= end) return undefined
  return parent.state.counters.abandoned > 0 ? 'a stop has left somebody' : undefined
}

/** Whether an idle pool has the expected number of kids. */
function hasRightSize(state: State): boolean {
  const { minKids, minSpare, maxSpare, maxKids, maxAge } = state.settings
  // With maxAge, kids are replaced constantly.
  if (maxAge < never) return true
  // One copy that is near maxConnections has left the pool, but gets no successor before its exit.
  if (state.settings.runsApp && [...state.kids.values()].some(isNearConnectionLimit)) return true
  const kids = countPoolMembers(state)
  const firstIndexKids = [...state.kids.values()].filter(
    (kid) => isPoolMember(kid) && kid.index === 0,
  )
  if (firstIndexKids.length !== 1 && minKids + minSpare > 0) return false
  if (minKids > 0) return kids === minKids
  const idleKids = [...state.kids.values()].filter(
    (kid) => isIdle(kid) && kid.replaceReason === '',
  ).length
  return kids <= maxKids && idleKids >= Math.min(minSpare, maxKids) && idleKids <= maxSpare + 1
}
