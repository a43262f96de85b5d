/**
 * Random walks with the same moves as the exhaustive search, but with larger servers, skewed clocks
 * and partial reads.
 */

import { stays } from '../../src/core/kids/indexes.js'
import { isIdle } from '../../src/core/kids/kid-states.js'
import type { State } from '../../src/core/scoreboard.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { permanentKids } from '../core/invariants.js'
import { faultsBetween } from './beliefs.js'
import { isSettled, type Left, type Move, movesOf, talkNonsense } from './moves.js'
import { settingsOf } from './plan.js'
import { Random } from './random.js'
import { Unkindness } from './unkindness.js'
import { starts, World } from './world.js'

const never = Number.POSITIVE_INFINITY
/** A walk never uses up this budget, so every external move stays available. */
const all: Left = { connections: 1, requests: 1, faults: 1, looks: 1, reloads: 1 }
const none: Left = { connections: 0, requests: 0, faults: 0, looks: 0, reloads: 0 }

/** The moves that end a connection. They are taken less often, so that connections pile up. */
const ends = /completes|loses|ends a detached/

/** How many moves the system may need to serve all clients. */
const patience = 20_000

class UnkindWorld extends World {
  readonly #unkindness: Unkindness

  constructor(settings: CoreSettings, random: Random) {
    super(settings, true)
    this.#unkindness = new Unkindness(random)
    this.isChecked = true
  }

  /** Each process has its own clock origin. */
  override clockOf(kid: number): number {
    return this.#unkindness.clockOf(kid, this.now - starts.time + kid * 1_000)
  }

  override nextRead(text: string): number {
    return this.#unkindness.read(text)
  }

  override slip(): number {
    return this.#unkindness.slip()
  }
}

/** Other events that can happen to a server at any time. */
const others: Readonly<Record<string, (world: World, random: Random) => boolean>> = {
  'time passes for all': (world, random) => {
    world.isLate = true
    world.now += random.of([0.5, 3, 50, 700])
    return true
  },
  'kids are continued': ({ stopped }) => {
    const { size } = stopped
    stopped.clear()
    return size > 0
  },
  'the pool is resized': ({ parent }, random) => {
    parent.tell({ type: 'resize', by: random.of([1, -1]) })
    return true
  },
  'a kid is recycled': ({ parent, kids }, random) => {
    const kid = random.of([...kids.keys()])
    if (kid !== undefined) parent.tell({ type: 'recycle', kid })
    return kid !== undefined
  },
  'the server is parked': ({ parent }) => {
    parent.tell({ type: 'park' })
    return true
  },
}

/** Takes `steps` random steps. Returns the violations, followed by the moves that led to them. */
export function walk(seed: number, steps: number): string[] {
  const random = new Random(seed, 'walk')
  const settings = settingsOf(seed)
  // With few slots, requests have to wait for each other.
  const few = { startKids: Math.min(1, settings.startKids), slots: random.of([1, 2]) }
  const pool = settings.leastKids > 0 ? { ...few, leastKids: 1, maxKids: 1 } : few
  const world = new UnkindWorld(
    random.chance(60) ? { ...settings, ...pool } : settings,
    new Random(seed, 'unkindness'),
  )
  const path: string[] = []
  // The percentages of steps with a fault, and with an invalid status.
  const faulty = random.of([0, 0, 2, 5])
  const lying = random.of([0, 0, 10])
  const take = (moves: readonly Move[]): boolean => {
    const from = random.upTo(moves.length - 1)
    for (let at = 0; at < moves.length; at++) {
      const move = moves[(from + at) % moves.length] as Move
      if (!move.make(world)) continue
      path.push(move.name)
      return true
    }
    return false
  }
  const costing = (costs: Move['costs']) =>
    movesOf(world, all).filter((move) => move.costs === costs)
  const isWrong = () => world.faults.push(...faultsBetween(world)) > 0
  const tell = (what: readonly string[]) => [...what.slice(0, 3), path.slice(-60).join(', ')]
  for (let step = 0; step < steps; step++) {
    const chance = random.upTo(99)
    const liar = random.chance(lying) ? random.of([...world.kids.values()]) : undefined
    if (liar !== undefined && talkNonsense(world, liar, random.upTo(100))) {
      path.push(`kid ${liar.number} talks nonsense`)
    }
    if (chance < faulty) {
      const what = random.of(Object.keys(others))
      if (random.chance(50)) take(costing('faults'))
      else if (others[what]?.(world, random)) path.push(what)
    } else if (chance < 20) take(costing('connections'))
    else if (chance < 45) take(costing('requests'))
    else if (chance === 45) take(costing(random.of(['looks', 'reloads'])))
    else take(movesOf(world, none).filter(({ name }) => !ends.test(name) || random.chance(15)))
    if (isWrong()) return tell(world.faults)
  }
  const wrong = settle(world, take, isWrong)
  return wrong === undefined ? [] : tell([...world.faults, wrong])
}

/**
 * Runs without further faults, and checks that all clients are served, the pool reaches its proper
 * size, and a stop serves the backlog. Returns the first check that fails.
 */
function settle(
  world: World,
  take: (moves: readonly Move[]) => boolean,
  isWrong: () => boolean,
): string | undefined {
  const { parent, stopped, failing, settings } = world
  const until = (isDone: () => boolean) => {
    let lookedAt = world.now
    for (let step = 0; step < patience && !isDone(); step++) {
      take(movesOf(world, none))
      if (isWrong()) return false
      if (world.now < lookedAt + 1_000) continue
      lookedAt = world.now
      parent.lookAround()
    }
    return isDone()
  }
  stopped.clear()
  failing.clear()
  if (parent.state.phase === 'parked') parent.tell({ type: 'reload', settings })
  if (!until(() => isSettled(world))) return 'not everyone is served'
  // None of the initial kids came up.
  if (parent.state.ending.gaveUp) return undefined
  if (!until(() => isSettled(world) && hasRightSize(parent.state)))
    return 'the pool has a wrong size'
  for (const listener of world.backlogs.keys()) world.connect(listener)
  const end = world.now + settings.stopTimeout
  const numbers = [...world.kids.keys()]
  const isHonest = numbers.length > 0 && numbers.every((kid) => !world.guilty.has(kid))
  parent.stop(true)
  if (!until(() => parent.state.phase === 'stopped')) return 'a stop does not end'
  // During a stop, kids that are killed or reach maxConnections are not replaced, and clients may
  // exceed the timeout.
  const { maxConnections, startKids } = settings
  if (!isHonest || maxConnections < never || startKids === 0 || world.now >= end) return undefined
  return parent.state.counters.abandoned > 0 ? 'a stop has left somebody' : undefined
}

/** Whether an idle pool has the expected number of kids. */
function hasRightSize(state: State): boolean {
  const { leastKids, minSpare, maxSpare, maxKids, maxAge } = state.settings
  // With maxAge, kids are replaced constantly.
  if (maxAge < never) return true
  const kids = permanentKids(state)
  const first = [...state.kids.values()].filter((kid) => stays(kid) && kid.index === 0)
  if (first.length !== 1 && leastKids + minSpare > 0) return false
  if (leastKids > 0) return kids === leastKids
  const idle = [...state.kids.values()].filter((kid) => isIdle(kid) && kid.outgoing === '').length
  return kids <= maxKids && idle >= Math.min(minSpare, maxKids) && idle <= maxSpare + 1
}
