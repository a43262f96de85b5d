/** Decides which listeners an exported app gets, and which of them its own `listen()` closes. Pure. */

import type { ListenerNumber } from '../../../../core/id-types.js'
import {
  hasSamePort,
  isIPv6Only,
  type ListenAddress,
  type SocketAddress,
  type TcpAddress,
} from '../../../../options/listen-address.js'
import type { Listener } from '../../../../system/sockets/listeners.js'

/** An open listener that the kid does not serve yet. */
export interface ExportCandidate extends Pick<Listener, 'address' | 'role'> {
  readonly number: ListenerNumber
  readonly isActivated: boolean
}

/**
 * The listeners for an export that would otherwise open `address`. `isFirst`: its kid has no server
 * yet.
 */
export function selectExportListeners(
  candidates: readonly ExportCandidate[],
  address: ListenAddress,
  isFirst: boolean,
): ListenerNumber[] {
  // These come from a release that exported nothing, or from a parent that recorded no roles.
  const unknown = candidates.filter(({ role }) => role === undefined)
  const first = isFirst ? unknown[0] : undefined
  const choices = [
    candidates.filter(({ role, isActivated }) => role === 'export' || isActivated),
    candidates.filter(({ role }) => role === 'app'),
    unknown.filter((each) => hasSamePort(each.address, address)),
    unknown.filter((each) => first && (each === first || hasSamePort(each.address, first.address))),
  ]
  return choices.find(({ length }) => length > 0)?.map(({ number }) => number) ?? []
}

/** Whether `open` is a wildcard address with clients that `wanted` would not have. */
export function isWiderThan(open: SocketAddress, wanted: TcpAddress): boolean {
  if (open.kind !== 'tcp' || (open.host !== '::' && open.host !== '0.0.0.0')) return false
  return wanted.host === '::' ? isIPv6Only(wanted) && !isIPv6Only(open) : wanted.host !== open.host
}

/** Whether a bound address is reachable only from this host. */
export function isLoopback({ host }: TcpAddress): boolean {
  return host === '::1' || /^(::ffff:)?127\./.test(host)
}
