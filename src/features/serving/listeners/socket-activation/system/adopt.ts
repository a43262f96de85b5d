/**
 * Validates sockets that another program has opened and turns them into listeners. Used when the
 * parent starts.
 */

import { closeSync, fstatSync, openSync } from 'node:fs'
import type { ListenError } from '../../../../../common/errors.js'
import { formatListenAddress, type SocketAddress } from '../../../../../options/listen-address.js'
import type { ActivatedAddress, AdoptedListeners } from '../../../../../parent/loop/features.js'
import { binding } from '../../../../../system/binding.js'
import { close, setCloseOnExec, setNonBlocking } from '../../../../../system/descriptors.js'
import { errnoName, throwIfErrno } from '../../../../../system/errno.js'
import { createListenError } from '../../../../../system/sockets/listen-failure.js'
import { canReadBacklogLength, type Listener } from '../../../../../system/sockets/listeners.js'
import type { InheritedSocket } from '../environment.js'

/** An inherited socket and the address that selects it. */
type ClaimedSocket = InheritedSocket & { readonly address: ActivatedAddress }

/**
 * The lowest descriptor for a listener, because libuv clears O_NONBLOCK on 0 to 2 when it spawns a
 * process.
 */
const minListenerFd = 3

/**
 * Turns the sockets that the addresses select into listeners. Other inherited sockets are left
 * untouched.
 * @throws ListenError, after closing any duplicates that it made
 */
export function adoptSockets(
  addresses: readonly ActivatedAddress[],
  inheritedSockets: readonly InheritedSocket[],
): AdoptedListeners {
  const claims = resolveClaimedSockets(addresses, inheritedSockets)
  const adoptedSockets: { listener: Listener; fd: number }[] = []
  const undoAdoption = () => {
    // Close only our duplicates. The original descriptors stay open for their owner.
    for (const { listener, fd } of adoptedSockets) if (listener.fd !== fd) close(listener.fd)
  }
  try {
    for (const claim of claims) adoptedSockets.push({ listener: adoptSocket(claim), fd: claim.fd })
  } catch (error) {
    undoAdoption()
    throw error
  }
  return {
    listeners: adoptedSockets.map(({ listener }) => listener),
    takeOwnership: () => {
      if (!adoptedSockets.some(({ fd }) => fd === 0)) return
      // The socket on stdin was duplicated, and nothing may read from it any more.
      closeSync(0)
      openSync('/dev/null', 'r')
    },
    abandon: undoAdoption,
  }
}

/** Resolves all descriptors before any is modified. Two addresses must not select the same one. */
function resolveClaimedSockets(
  addresses: readonly ActivatedAddress[],
  inheritedSockets: readonly InheritedSocket[],
): readonly ClaimedSocket[] {
  const claims = new Map<number, ClaimedSocket>()
  for (const address of addresses) {
    for (const socket of selectSockets(address, inheritedSockets)) {
      const { fd } = socket
      const first = claims.get(fd)
      if (first !== undefined) {
        const otherAddress = formatListenAddress(first.address)
        throw createListenError(address, `descriptor ${fd} is already in use by ${otherAddress}`)
      }
      claims.set(fd, { ...socket, address })
    }
  }
  return [...claims.values()]
}

/**
 * Returns the sockets that `address` selects, at least one, without validating them.
 * @throws ListenError if no socket was inherited, or none has that name
 */
function selectSockets(
  address: ActivatedAddress,
  inheritedSockets: readonly InheritedSocket[],
): readonly InheritedSocket[] {
  if (address.kind === 'fd') {
    const inheritedSocket = inheritedSockets.find(({ fd }) => fd === address.fd)
    return [
      inheritedSocket ?? { fd: address.fd, name: '', declaredBy: formatListenAddress(address) },
    ]
  }
  const { wanted } = address
  const matchingSockets =
    wanted === 'all'
      ? inheritedSockets
      : inheritedSockets.filter(({ name }) => name === wanted.name)
  if (matchingSockets.length > 0) return matchingSockets
  throw createListenError(
    address,
    inheritedSockets.length === 0
      ? 'no socket was passed in; have systemd start preforkd directly (not through npm or a shell), or specify an address'
      : `no socket with that name was passed in, only ${formatSocketNames(inheritedSockets)}; correct the name or the socket unit`,
  )
}

function formatSocketNames(inheritedSockets: readonly InheritedSocket[]): string {
  const shown = inheritedSockets
    .slice(0, 8)
    .map(({ fd, name }) => (name === '' ? `descriptor ${fd} without a name` : JSON.stringify(name)))
  return shown.join(', ') + (inheritedSockets.length > shown.length ? ', ...' : '')
}

/**
 * Turns one descriptor into a non-blocking, close-on-exec listener. A descriptor below 3 is
 * duplicated and stays open. Several listeners may share a name, as the sockets of one systemd unit
 * do.
 * @throws ListenError
 */
function adoptSocket(claim: ClaimedSocket): Listener {
  const { address } = claim
  const boundAddress = validateSocket(claim)
  const fd = claim.fd < minListenerFd ? duplicateFd(claim) : claim.fd
  setNonBlocking(fd, true)
  setCloseOnExec(fd)
  const explicitName = address.name === formatListenAddress(address) ? claim.name : address.name
  const name = explicitName === '' ? formatListenAddress(boundAddress) : explicitName
  return {
    fd,
    name,
    address: { ...boundAddress, name, ...(address.tls && { tls: true }) },
    depthKnown: canReadBacklogLength(fd),
    file: undefined,
    inherited: true,
  }
}

function duplicateFd(claim: ClaimedSocket): number {
  const fd = binding.duplicate(claim.fd, minListenerFd)
  if (fd < 0) throw descriptorError(claim, `cannot be duplicated: ${errnoName(fd)}`)
  return fd
}

/** Returns the socket's address. Throws ListenError unless it is a listening stream socket. */
function validateSocket(claim: ClaimedSocket): SocketAddress {
  const { fd } = claim
  const type = binding.getOption(fd, 'SO_TYPE')
  if (type < 0) throw descriptorError(claim, describeNonSocket(fd, errnoName(type)))
  if (type !== binding.SOCK_STREAM) {
    const kind = type === binding.SOCK_DGRAM ? 'a datagram socket' : `a socket of type ${type}`
    throw descriptorError(
      claim,
      `is ${kind}; pass a stream socket (ListenStream= in a socket unit)`,
    )
  }
  const boundAddress = readSocketAddress(fd)
  if (boundAddress === undefined) {
    const domain = binding.getOption(fd, 'SO_DOMAIN')
    const family = domain < 0 ? 'another address family' : `address family ${domain}`
    throw descriptorError(claim, `is of ${family}; pass an IPv4, IPv6 or Unix socket`)
  }
  if (!mayBeListening(fd)) throw descriptorError(claim, describeNonListener(fd))
  return boundAddress
}

/** macOS cannot read SO_ACCEPTCONN. There, any socket without a peer counts as a listener. */
function mayBeListening(fd: number): boolean {
  const result = binding.getOption(fd, 'SO_ACCEPTCONN')
  if (result < 0 && errnoName(result) === 'ENOPROTOOPT')
    return typeof binding.getPeerName(fd) === 'number'
  return throwIfErrno(result, 'getsockopt', `descriptor ${fd}`) === 1
}

const fileKinds = [
  ['isFile', 'a file'],
  ['isFIFO', 'a pipe'],
  ['isDirectory', 'a directory'],
  ['isCharacterDevice', 'a device'],
] as const

function describeNonSocket(fd: number, code: string): string {
  if (code === 'EBADF') {
    return 'is not open; the process that starts preforkd must keep the socket open across exec'
  }
  const stat = fstatSync(fd)
  const fileKind = fileKinds.find(([is]) => stat[is]())?.[1]
  return `is ${fileKind === undefined ? 'not' : `${fileKind} and not`} a socket; pass a listening socket`
}

function describeNonListener(fd: number): string {
  return typeof binding.getPeerName(fd) === 'object'
    ? 'is a connection, not a listening socket; pass the listener (Accept=no in a socket unit, wait for inetd)'
    : 'is not listening; call listen on it before passing it to preforkd'
}

/** The socket's address; undefined if its family is not IPv4, IPv6 or Unix. */
function readSocketAddress(fd: number): SocketAddress | undefined {
  const socketName = binding.getSocketName(fd)
  if (typeof socketName === 'number') return undefined
  const { family, host, port, path } = socketName
  if (family === 'unix') return { kind: 'unix', name: '', path }
  const ipv6Only = host === '::' && binding.getOption(fd, 'IPV6_V6ONLY') === 1
  return { kind: 'tcp', name: '', host, port, ...(ipv6Only && { ipv6Only }) }
}

function descriptorError({ address, fd, declaredBy }: ClaimedSocket, problem: string): ListenError {
  const sourceSuffix = declaredBy.startsWith('fd:') ? '' : ` from ${declaredBy}`
  return createListenError(address, `descriptor ${fd}${sourceSuffix} ${problem}`)
}
