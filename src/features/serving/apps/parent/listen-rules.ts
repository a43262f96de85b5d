/** Decides what an app gets for its call of `listen()`. Pure. */

import { isLoopbackHost } from '../../../../common/ip-address.js'
import type { KidNumber, ListenerNumber } from '../../../../core/id-types.js'
import { isExiting } from '../../../../core/kids/kid-states.js'
import type { KidView, StateView } from '../../../../core/state-view.js'
import { isClusterWorker } from '../../../../core/units/members.js'
import {
  formatListenAddress,
  hasSamePort,
  type ListenAddress,
  type TcpAddress,
} from '../../../../options/listen-address.js'
import { firstListenerFd } from '../../../../parent/kids/spawn/server-command.js'
import type { Listener } from '../../../../system/sockets/listeners.js'

export interface ListenerSnapshot extends Readonly<Listener> {
  readonly number: ListenerNumber
  readonly addressText: string
  readonly isActivated: boolean
  readonly isOpen: boolean
  /** The last kid whose app closed its server here. */
  readonly closedBy: KidNumber | undefined
}

export interface ListenFacts {
  /** The kid that asks. It may have died meanwhile. */
  readonly kid: KidNumber
  readonly kids: StateView['kids']
  readonly listeners: readonly ListenerSnapshot[]
  /** Whether a new parent is starting, which uses the same sockets. */
  readonly isUpgrading: boolean
  /** Whether the app may use the parent's privileges. */
  readonly mayUsePrivileges: boolean
  readonly firstUnprivilegedPort: number
}

export type ListenDecision =
  | { type: 'reuse'; listener: ListenerNumber }
  /** `reopenable` has closed sockets to try first, so that a reload does not use up a new one. */
  | { type: 'open'; address: ListenAddress; reopenable: ListenerSnapshot[] }
  /** Shut the `old` listeners to free their port, and go on with `next`. */
  | { type: 'replace'; old: ListenerSnapshot[]; next: ListenDecision }
  /** The app opens the address itself, for this kid only. */
  | { type: 'private' }
  | { type: 'refuse'; code: 'EACCES' }

export function decideListen(address: ListenAddress, facts: ListenFacts): ListenDecision {
  const { kid, kids, listeners } = facts
  if (address.kind === 'fd') {
    // A kid's first descriptors are the socket-activated listeners.
    const listener = address.fd - firstListenerFd
    return listeners[listener]?.isActivated ? { type: 'reuse', listener } : { type: 'private' }
  }
  if (address.kind !== 'tcp' && address.kind !== 'unix') return { type: 'private' }
  if (address.kind === 'tcp' && address.port === 0) return decideAnyPort(address, facts)

  const open = listeners.filter(({ isOpen }) => isOpen)
  const same = open.find((each) => each.addressText === formatListenAddress(address))
  if (same !== undefined) return { type: 'reuse', listener: same.number }
  // An inherited socket cannot be shut down, so the app would find its own port in use.
  const old = open.filter(
    (each) => hasSamePort(each.address, address) && each.closedBy === kid && !each.inherited,
  )
  // A running app moves its server to another address. One that is still starting only probes.
  const isMoving = old.length > 0 && kids.get(kid)?.stage === 'up'
  const next = decideOpen(address, facts)
  return isMoving ? { type: 'replace', old, next } : next
}

/**
 * Decides for an app that has asked for loopback and got the public `listener`, or the reverse.
 * Returns the listeners to shut so that the app can move, or else whether its kid may stay there.
 */
export function decideMove(
  listener: ListenerSnapshot,
  facts: ListenFacts,
): ListenerSnapshot[] | 'stay' | 'kill' {
  // The user has chosen the address of an activated socket.
  if (listener.isActivated) return 'stay'
  const isLoopback = ({ address }: ListenerSnapshot) =>
    address.kind === 'tcp' && isLoopbackHost(address.host)
  const old = facts.listeners
    .filter((each) => each.isOpen && hasSamePort(each.address, listener.address))
    .filter((each) => isLoopback(each) === isLoopback(listener))
  // A starting kid of the same release is about to move too.
  const { generation } = facts.kids.get(facts.kid) ?? {}
  const others = [...facts.kids.values()]
    .filter((each) => each.number !== facts.kid && !isExiting(each))
    .filter((each) => each.stage === 'up' || each.generation !== generation)
  const isNeeded = ({ number, inherited }: ListenerSnapshot) =>
    inherited || facts.isUpgrading || others.some((each) => each.servedListeners?.has(number))
  if (!old.some(isNeeded) && decideOpen(listener.address, facts).type === 'open') return old
  return isLoopback(listener) ? 'stay' : 'kill'
}

/**
 * The first `listen(0)` calls of all kids share one listener, never one with a fixed port. It is
 * found by its name, which is the requested address and survives an upgrade.
 */
function decideAnyPort(address: TcpAddress, { kid, kids, listeners }: ListenFacts): ListenDecision {
  const ownKid = kids.get(kid)
  // A further port is private to the app, so its clients must reach this process.
  if (ownKid?.servedListeners?.size) return { type: 'private' }
  const others = [...kids.values()].filter((each) => each !== ownKid)
  const named = listeners.filter((each) => each.address.name === address.name)
  // A primary and its workers never share such a port.
  const unit = others.filter((each) => each.workerOf === kid || each.number === ownKid?.workerOf)
  const shared = named.find(
    ({ isOpen, number }) => isOpen && !unit.some((each) => each.servedListeners?.has(number)),
  )
  if (shared !== undefined) return { type: 'reuse', listener: shared.number }
  // If a kid of the same release is up without such a port, the app only searches for a free one.
  const isUpPeer = (each: KidView) => each.stage === 'up' && each.generation === ownKid?.generation
  if (ownKid && !isClusterWorker(ownKid) && others.some(isUpPeer)) return { type: 'private' }
  return { type: 'open', address, reopenable: named.filter(({ isOpen }) => !isOpen) }
}

function decideOpen(address: ListenAddress, facts: ListenFacts): ListenDecision {
  const { mayUsePrivileges, firstUnprivilegedPort, listeners } = facts
  if (address.kind === 'unix' && !mayUsePrivileges) return { type: 'private' }
  if (!('port' in address)) return { type: 'open', address, reopenable: [] }
  if (!mayUsePrivileges && address.port > 0 && address.port < firstUnprivilegedPort)
    return { type: 'refuse', code: 'EACCES' }
  const text = formatListenAddress(address)
  const reopenable = listeners.filter((each) => !each.isOpen && each.addressText === text)
  return { type: 'open', address, reopenable }
}
