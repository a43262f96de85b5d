/**
 * The possible next moves in a world without a clock: normal progress, external input and faults.
 */

import type { Connection } from '../../src/kid/kernel/loop/connection.js'
import { formatStatus } from '../../src/protocol/statuses.js'
import type { Kid } from '../../src/tools/simulate/kid.js'
import { fds } from '../../src/tools/simulate/kid-world.js'
import { nonsense } from './faults.js'
import type { Guest, Manner, World } from './world.js'

/**
 * The remaining budget of external moves: clients, requests on keep-alive connections, faults,
 * ticks of the parent (on which it pings), and reloads.
 */
export interface Left {
  readonly connections: number
  readonly requests: number
  readonly faults: number
  readonly looks: number
  readonly reloads: number
}

export interface Move {
  readonly name: string
  /** The budget that the move uses up. A system without external input makes only free moves. */
  readonly costs?: keyof Left
  /** Applies the move. Returns false, and changes nothing, if it is not possible now. */
  make(world: World): boolean
}

type OfKid = (kid: Kid, world: World) => boolean

const isWorking = ({ works }: Connection): boolean => works > 0
const isWaiting = ({ works, waits }: Connection): boolean => works === 0 && waits.length > 0
const isIdle = ({ works, waits }: Connection): boolean => works === 0 && waits.length === 0

/** An action on the first open connection that matches. */
function withOne(which: (connection: Connection) => boolean, act: (guest: Guest) => void): OfKid {
  return ({ connections }) => {
    const guest = [...connections].find((each) => each.isOpen && which(each))?.held as Guest
    if (guest !== undefined) act(guest)
    return guest !== undefined
  }
}

/** The moves that a kid makes on its own. */
const ofKids: Readonly<Record<string, OfKid>> = {
  'comes up': (kid) => {
    if (kid.isUp || kid.isLeaving) return false
    kid.comeUp()
    return true
  },
  'reads commands': ({ world: { hasToHear, orders, hear } }, world) => {
    if (!hasToHear) return false
    orders.piece = world.nextRead(orders.text)
    hear?.()
    return true
  },
  'ends its turn': ({ world }) => {
    const all = world.immediates
    world.immediates = []
    for (const act of all) act()
    return all.length > 0
  },
  wakes: ({ number }, world) => {
    const due = world.timersOf(number).find(({ at }) => at <= world.now)
    if (due === undefined) return false
    const { act } = due.timer
    due.timer.act = undefined
    act?.()
    return true
  },
  'completes a connection': withOne(isWorking, (guest) => guest.destroy()),
  'parks a connection': withOne(isWorking, (guest) => guest.park()),
  'loses a parked client': withOne(isIdle, (guest) => guest.destroy()),
  'ends a detached connection': ({ detached }) => {
    const [first] = detached
    first?.destroy()
    return first !== undefined
  },
}

const requests: Readonly<Record<string, OfKid>> = {
  'has a request': withOne(isIdle, (guest) => guest.ask(false)),
  'has a request that it answers at once': withOne(isIdle, (guest) => guest.ask(true)),
  'gives up a request that waits': withOne(isWaiting, (guest) => guest.park()),
  'detaches a connection': withOne(isWorking, (guest) => guest.detach()),
}

/** Wraps an action that violates the protocol, and marks the kid as misbehaving. */
function wrongly(act: OfKid): OfKid {
  return (kid, world) => {
    if (!kid.isUp || !act(kid, world)) return false
    world.guilty.add(kid.number)
    return true
  }
}

/** Makes the kid's next accept() fail with `code`. */
function failing(code: string): OfKid {
  return ({ number, isUp, world: { orders } }, { failing }) => {
    if (!isUp || orders.text === '' || failing.has(number)) return false
    failing.set(number, code)
    return true
  }
}

const faults: Readonly<Record<string, OfKid>> = {
  // Only after a kid has been up, because a server whose initial kids all die stops itself.
  dies: (kid, { parent }) => {
    if (kid.isUp || parent.state.pool.everUp) kid.die()
    return !kid.isAlive
  },
  'is stopped': ({ number }, world) => {
    world.isLate = true
    world.stopped.add(number)
    return true
  },
  'closes its pipes': wrongly(({ world }) => {
    if (world.statuses.isEnded) return false
    world.orders.isEnded = true
    world.statuses.isEnded = true
    world.hear = undefined
    return true
  }),
  'writes what is no line': wrongly(({ world }) => world.writeText(fds.statuses, 'x\n') > 0),
  'finds nobody, whoever waits': wrongly(failing('EAGAIN')),
  'has lost its listener': wrongly(failing('EBADF')),
  'is out of descriptors': failing('EMFILE'),
  'finds the system short': failing('ENFILE'),
  'finds a client that has gone': failing('ECONNABORTED'),
}

/** All moves within the budget. Most are not possible in any given state. */
export function movesOf(world: World, left: Left): Move[] {
  const moves: Move[] = [
    { name: 'the parent takes a turn', make: (world) => world.turn() },
    { name: 'time passes', make: passTime },
  ]
  const outside = (costs: keyof Left, name: string, make: Move['make']) => {
    if (left[costs] > 0) moves.push({ name, costs, make })
  }
  for (const listener of world.backlogs.keys()) {
    const come = (manner: Manner) => (world: World) => world.connect(listener, manner)
    const where = world.backlogs.length > 1 ? ` to ${listener}` : ''
    outside('connections', `a client comes${where}`, come('stays'))
    if (world.settings.inTurn) {
      outside(
        'connections',
        `a client comes${where} that is served at once`,
        come('is served at once'),
      )
    }
  }
  outside('looks', 'a second passes', look)
  outside('reloads', 'a reload', ({ parent, settings }) => {
    parent.tell({ type: 'reload', settings })
    return true
  })
  outside('faults', 'orders become late', makeLate)
  for (const number of world.kids.keys()) {
    const by = (act: OfKid, costs?: keyof Left) => (what: string) => {
      if (costs !== undefined && left[costs] === 0) return
      const make = (world: World) => {
        const kid = world.kids.get(number)
        return kid?.isAlive === true && !kid.isDone && !world.stopped.has(number) && act(kid, world)
      }
      moves.push({ name: `kid ${number} ${what}`, make, ...(costs && { costs }) })
    }
    for (const [what, act] of Object.entries(ofKids)) by(act)(what)
    for (const [what, act] of Object.entries(requests)) by(act, 'requests')(what)
    for (const [what, act] of Object.entries(faults)) by(act, 'faults')(what)
    moves.push(
      { name: `kid ${number} ends`, make: ({ kids, stopped }) => end(kids.get(number), stopped) },
      { name: `kid ${number} is heard`, make: (world) => hear(world, world.kids.get(number)) },
      { name: `kid ${number} is reaped`, make: (world) => reap(world, world.kids.get(number)) },
    )
  }
  return moves
}

/** Writes one of many invalid statuses on behalf of a kid. */
export function talkNonsense(world: World, kid: Kid, which: number): boolean {
  if (!kid.isUp || !kid.isAlive || kid.world.statuses.isEnded) return false
  world.guilty.add(kid.number)
  const lines = nonsense(world.parent.state.kids.get(kid.number))
  const line = lines[which % lines.length] as (typeof lines)[number]
  return kid.world.writeText(fds.statuses, formatStatus(line)) > 0
}

function end(kid: Kid | undefined, stopped: ReadonlySet<number>): boolean {
  if (!kid?.isAlive || !kid.isDone || stopped.has(kid.number)) return false
  kid.exit()
  return true
}

/** The parent reads a kid's next status, or its EOF. */
function hear(world: World, kid: Kid | undefined): boolean {
  if (kid === undefined) return false
  const { parent } = world
  const { text } = kid.world.statuses
  const record = parent.state.kids.get(kid.number)
  const hadEnded = record?.hungUp
  parent.around.hear(kid.number, world.nextRead(text))
  return text !== kid.world.statuses.text || hadEnded !== record?.hungUp
}

function reap({ parent }: World, kid: Kid | undefined): boolean {
  if (kid === undefined || kid.isAlive) return false
  parent.around.reap(kid.number)
  return true
}

/** Whether a kid has data in either pipe, or work left in this event loop turn. */
function hasToDo(kid: Kid, { stopped }: World): boolean {
  const { isUp, isAlive, isDone, isLeaving, world } = kid
  if (world.statuses.text !== '' || !isAlive) return true
  if (stopped.has(kid.number)) return false
  return (!isUp && !isLeaving) || isDone || world.hasToHear || world.immediates.length > 0
}

/** Whether nothing can happen without time passing. */
export function isQuiet(world: World): boolean {
  if (world.parent.around.immediates.length > 0) return false
  for (const kid of world.kids.values()) if (hasToDo(kid, world)) return false
  return true
}

/** Advances time to the next timer. */
function passTime(world: World): boolean {
  if (!isQuiet(world)) return false
  const all = [...world.kids.keys()].filter((kid) => !world.stopped.has(kid))
  const times = all.flatMap((kid) => world.timersOf(kid).map(({ at }) => at))
  const next = Math.min(world.parent.around.alarmAt, ...times)
  if (!Number.isFinite(next) || next <= world.now) return false
  world.now = next
  return true
}

/**
 * Advances a second and runs the parent's tick. Kids may have been silent, but must have no open
 * order.
 */
function look(world: World): boolean {
  const { parent } = world
  if ([...parent.state.kids.values()].some(({ order }) => order !== undefined)) return false
  world.now += 1_000
  parent.lookAround()
  return true
}

/** Advances time by `lateAfter` while an order is unread. */
function makeLate(world: World): boolean {
  const { lateAfter } = world.settings
  const isOrdered = [...world.kids.values()].some(({ world }) => world.orders.text !== '')
  if (!isOrdered || !Number.isFinite(lateAfter)) return false
  world.now += lateAfter
  return true
}

/** Whether every client was served and nothing is in progress, ignoring stopped kids. */
export function isSettled(world: World): boolean {
  const { kids, stopped, parent } = world
  if (parent.state.phase === 'stopped') return true
  if (!isQuiet(world) || parent.state.generations.reload !== undefined) return false
  for (const { number, book } of kids.values()) {
    if (stopped.has(number)) continue
    if (book.working + book.waiting + world.timersOf(number).length > 0) return false
  }
  return world.waiting === 0 || [...kids.keys()].every((kid) => stopped.has(kid))
}
