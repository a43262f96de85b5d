/**
 * The possible next moves in a world without a clock: normal progress, external input and faults.
 */

import type { Connection } from '../../../src/kid/runtime/loop/connection.js'
import { formatStatus } from '../../../src/protocol/statuses.js'
import type { SimulatedKid } from '../../../src/tools/simulate/kid.js'
import { fakeFds } from '../../../src/tools/simulate/kid-io.js'
import { invalidStatuses } from './faults.js'
import type { ClientBehavior, FakeConnection, World } from './world.js'

/**
 * The remaining budget of external moves: clients, requests on keep-alive connections, faults,
 * ticks of the parent (on which it pings), and reloads.
 */
export interface MoveBudget {
  readonly connections: number
  readonly requests: number
  readonly faults: number
  readonly looks: number
  readonly reloads: number
}

export interface Move {
  readonly name: string
  /** The budget that the move uses up. A system without external input makes only free moves. */
  readonly costs?: keyof MoveBudget
  /** Applies the move. Returns false, and changes nothing, if it is not possible now. */
  apply(world: World): boolean
}

type KidAction = (kid: SimulatedKid, world: World) => boolean

const isWorking = ({ runningWork }: Connection): boolean => runningWork > 0
const isWaiting = ({ runningWork, waitingWork }: Connection): boolean =>
  runningWork === 0 && waitingWork.length > 0
const isIdle = ({ runningWork, waitingWork }: Connection): boolean =>
  runningWork === 0 && waitingWork.length === 0

/** An action on the first open connection that matches. */
function onFirstConnection(
  matches: (connection: Connection) => boolean,
  act: (guest: FakeConnection) => void,
): KidAction {
  return ({ connections }) => {
    const connection = [...connections].find((each) => each.isOpen && matches(each))
      ?.servedConnection as FakeConnection
    if (connection !== undefined) act(connection)
    return connection !== undefined
  }
}

/** The moves that a kid makes on its own. */
const normalMoves: Readonly<Record<string, KidAction>> = {
  'comes up': (kid) => {
    if (kid.isUp || kid.isLeaving) return false
    kid.reportUp()
    return true
  },
  'reads commands': ({ io: { hasPendingCommands, commandPipe, onCommandsReadable } }, world) => {
    if (!hasPendingCommands) return false
    commandPipe.maxReadBytes = world.nextRead(commandPipe.bufferedText)
    onCommandsReadable?.()
    return true
  },
  'ends its turn': ({ io }) => io.runCheckPhase(),
  wakes: ({ number }, world) => {
    const dueTimer = world.timersOf(number).find(({ at }) => at <= world.now)
    if (dueTimer === undefined) return false
    const { callback } = dueTimer.timer
    dueTimer.timer.callback = undefined
    callback?.()
    return true
  },
  // A real kid may end its wait at any moment, because it may be full or seem hung.
  'ends its wait': (kid, { parent }) => {
    const isAsked = parent.state.predrain?.kid === kid.number && !kid.io.hasPendingCommands
    if (!isAsked || kid.isLeaving) return false
    kid.loop.dispatch({ type: 'sendStatus', status: { type: 'predrained' } })
    kid.drain()
    return true
  },
  'completes a connection': onFirstConnection(isWorking, (guest) => guest.destroy()),
  'parks a connection': onFirstConnection(isWorking, (guest) => guest.park()),
  'loses a parked client': onFirstConnection(isIdle, (guest) => guest.destroy()),
  'ends a detached connection': ({ detachedConnections }) => {
    const [first] = detachedConnections
    first?.destroy()
    return first !== undefined
  },
}

const requestMoves: Readonly<Record<string, KidAction>> = {
  'has a request': onFirstConnection(isIdle, (guest) => guest.ask(false)),
  'has a request that it answers at once': onFirstConnection(isIdle, (guest) => guest.ask(true)),
  'gives up a request that waits': onFirstConnection(isWaiting, (guest) => guest.park()),
  'detaches a connection': onFirstConnection(isWorking, (guest) => guest.detach()),
}

/** Wraps an action that violates the protocol, and marks the kid as misbehaving. */
function misbehave(act: KidAction): KidAction {
  return (kid, world) => {
    if (!kid.isUp || !act(kid, world)) return false
    world.misbehaving.add(kid.number)
    return true
  }
}

/** Makes the kid's next accept() fail with `code`. */
function failNextAccept(code: string): KidAction {
  return ({ number, isUp, io: { commandPipe } }, { failing }) => {
    if (!isUp || commandPipe.bufferedText === '' || failing.has(number)) return false
    failing.set(number, code)
    return true
  }
}

const faultMoves: Readonly<Record<string, KidAction>> = {
  // Only after a kid has been up, because a server whose initial kids all die stops itself.
  dies: (kid, { parent }) => {
    if (kid.isUp || parent.state.pool.hasEverBeenUp) kid.killAbruptly()
    return !kid.isAlive
  },
  'is stopped': ({ number }, world) => {
    world.isLate = true
    world.stopped.add(number)
    return true
  },
  'closes its pipes': misbehave(({ io }) => {
    if (io.statusPipe.isClosed) return false
    io.commandPipe.isClosed = true
    io.statusPipe.isClosed = true
    io.onCommandsReadable = undefined
    return true
  }),
  'writes what is no line': misbehave(({ io }) => io.writeText(fakeFds.statuses, 'x\n') > 0),
  'finds nobody, whoever waits': misbehave(failNextAccept('EAGAIN')),
  'has lost its listener': misbehave(failNextAccept('EBADF')),
  'is out of descriptors': failNextAccept('EMFILE'),
  'finds the system short': failNextAccept('ENFILE'),
  'finds a client that has gone': failNextAccept('ECONNABORTED'),
}

/** All moves within the budget. Most are not possible in any given state. */
export function listMoves(world: World, budget: MoveBudget): Move[] {
  const moves: Move[] = [
    { name: 'the parent takes a turn', apply: (world) => world.turn() },
    { name: 'time passes', apply: advanceToNextTimer },
  ]
  const addExternal = (costs: keyof MoveBudget, name: string, make: Move['apply']) => {
    if (budget[costs] > 0) moves.push({ name, costs, apply: make })
  }
  for (const listener of world.backlogs.keys()) {
    const connectClient = (manner: ClientBehavior) => (world: World) =>
      world.connect(listener, manner)
    const listenerSuffix = world.backlogs.length > 1 ? ` to ${listener}` : ''
    addExternal('connections', `a client comes${listenerSuffix}`, connectClient('stays'))
    if (world.settings.isSequential) {
      addExternal(
        'connections',
        `a client comes${listenerSuffix} that is served at once`,
        connectClient('is served at once'),
      )
    }
  }
  addExternal('looks', 'a second passes', runTick)
  addExternal('reloads', 'a reload', ({ parent, settings }) => {
    parent.dispatch({ type: 'reload', settings })
    return true
  })
  addExternal('faults', 'orders become late', makeOrdersLate)
  for (const number of world.kids.keys()) {
    const addKidMove = (act: KidAction, costs?: keyof MoveBudget) => (what: string) => {
      if (costs !== undefined && budget[costs] === 0) return
      const make = (world: World) => {
        const kid = world.kids.get(number)
        return kid?.isAlive === true && !kid.isDone && !world.stopped.has(number) && act(kid, world)
      }
      moves.push({ name: `kid ${number} ${what}`, apply: make, ...(costs && { costs }) })
    }
    for (const [what, act] of Object.entries(normalMoves)) addKidMove(act)(what)
    for (const [what, act] of Object.entries(requestMoves)) addKidMove(act, 'requests')(what)
    for (const [what, act] of Object.entries(faultMoves)) addKidMove(act, 'faults')(what)
    moves.push(
      {
        name: `kid ${number} ends`,
        apply: ({ kids, stopped }) => exitKid(kids.get(number), stopped),
      },
      {
        name: `kid ${number} has its status read`,
        apply: (world) => readStatus(world, world.kids.get(number)),
      },
      { name: `kid ${number} is reaped`, apply: (world) => reap(world, world.kids.get(number)) },
    )
  }
  return moves
}

/** Writes one of many invalid statuses on behalf of a kid. */
export function sendInvalidStatus(world: World, kid: SimulatedKid, choice: number): boolean {
  if (!kid.isUp || !kid.isAlive || kid.io.statusPipe.isClosed) return false
  world.misbehaving.add(kid.number)
  const lines = invalidStatuses(world.parent.state.kids.get(kid.number))
  const line = lines[choice % lines.length] as (typeof lines)[number]
  return kid.io.writeText(fakeFds.statuses, formatStatus(line)) > 0
}

function exitKid(kid: SimulatedKid | undefined, stoppedKids: ReadonlySet<number>): boolean {
  if (!kid?.isAlive || !kid.isDone || stoppedKids.has(kid.number)) return false
  kid.exit()
  return true
}

/** The parent reads a kid's next status, or its EOF. */
function readStatus(world: World, kid: SimulatedKid | undefined): boolean {
  if (kid === undefined) return false
  const { parent } = world
  const { bufferedText } = kid.io.statusPipe
  const record = parent.state.kids.get(kid.number)
  const hadEnded = record?.hasClosedPipe
  parent.simulatedIo.readFromKid(kid.number, world.nextRead(bufferedText))
  return bufferedText !== kid.io.statusPipe.bufferedText || hadEnded !== record?.hasClosedPipe
}

function reap({ parent }: World, kid: SimulatedKid | undefined): boolean {
  if (kid === undefined || kid.isAlive) return false
  parent.simulatedIo.reap(kid.number)
  return true
}

/** Whether a kid has data in either pipe, or work left in this event loop turn. */
function hasPendingWork(kid: SimulatedKid, { stopped }: World): boolean {
  const { isUp, isAlive, isDone, isLeaving, io } = kid
  if (io.statusPipe.bufferedText !== '' || !isAlive) return true
  if (stopped.has(kid.number)) return false
  return (!isUp && !isLeaving) || isDone || io.hasPendingCommands || io.hasCheckPhaseWork
}

/** Whether nothing can happen without time passing. */
export function isQuiet(world: World): boolean {
  if (world.parent.simulatedIo.immediates.length > 0) return false
  for (const kid of world.kids.values()) if (hasPendingWork(kid, world)) return false
  return true
}

/** Advances time to the next timer. */
function advanceToNextTimer(world: World): boolean {
  if (!isQuiet(world)) return false
  const runningKids = [...world.kids.keys()].filter((kid) => !world.stopped.has(kid))
  const dueTimes = runningKids.flatMap((kid) => world.timersOf(kid).map(({ at }) => at))
  const nextDueAt = Math.min(world.parent.simulatedIo.alarmAt, ...dueTimes)
  if (!Number.isFinite(nextDueAt) || nextDueAt <= world.now) return false
  world.now = nextDueAt
  return true
}

/**
 * Advances a second and runs the parent's tick. Kids may have been silent, but must have no open
 * order.
 */
function runTick(world: World): boolean {
  const { parent } = world
  if ([...parent.state.kids.values()].some(({ order }) => order !== undefined)) return false
  world.now += 1_000
  parent.tick()
  return true
}

/** Advances time by `lateAfter` while an order is unread. */
function makeOrdersLate(world: World): boolean {
  const { lateAfter } = world.settings
  const isOrdered = [...world.kids.values()].some(({ io }) => io.commandPipe.bufferedText !== '')
  if (!isOrdered || !Number.isFinite(lateAfter)) return false
  world.now += lateAfter
  return true
}

/** Whether every client was served and nothing is in progress, ignoring stopped kids. */
export function isSettled(world: World): boolean {
  const { kids, stopped, parent } = world
  if (parent.state.phase === 'stopped') return true
  if (!isQuiet(world) || (parent.state.rollout ?? parent.state.predrain) !== undefined) return false
  for (const { number, scheduler } of kids.values()) {
    if (stopped.has(number)) continue
    if (
      scheduler.activeConnectionCount + scheduler.waitingCount + world.timersOf(number).length >
      0
    )
      return false
  }
  return world.waiting === 0 || [...kids.keys()].every((kid) => stopped.has(kid))
}
