/** Opens all listeners of a server, or none of them. */

import {
  expandLoopback,
  isIPv6Only,
  type ListenAddress,
  type TcpAddress,
} from '../../options/listen-address.js'
import { assertAddonLoaded } from '../binding.js'
import { closeListener, closeListenerForAllProcesses, type Listener } from './listeners.js'
import { openListener } from './open-listener.js'

/** Opens a listener like `openListener`, or adopts one from the previous parent. */
export type OpenListener = typeof openListener

/**
 * Returns the listeners for each address. A bare port stands for up to two, minus those that
 * another address covers. If any fails, all are closed again and nothing is left on disk.
 *
 * @param existing listeners that the server already has
 * @throws ListenError; UsageError for an unknown owner; SystemError if the addon does not load
 */
export async function openListenerGroups(
  addresses: readonly ListenAddress[],
  backlog: number,
  existingListeners: readonly Listener[] = [],
  open: OpenListener = openListener,
): Promise<Listener[][]> {
  assertAddonLoaded()
  const openedListeners: Listener[][] = addresses.map(() => [])
  // Bind bare ports last: they expand to 127.0.0.1 and ::1, and skip whichever of these an explicit
  // address has already bound.
  const isLast = ([, { kind }]: [number, ListenAddress]) => Number(kind === 'loopback')
  const order = [...addresses.entries()].sort((a, b) => isLast(a) - isLast(b))
  try {
    for (const [i, address] of order) {
      const otherListeners = [...existingListeners, ...openedListeners.flat()]
      openedListeners[i] =
        address.kind === 'loopback'
          ? await openLoopback(address, backlog, otherListeners, open)
          : [await open(address, backlog)]
    }
    return openedListeners
  } catch (error) {
    openedListeners.flat().forEach(closeListener)
    throw error
  }
}

/** Like `openListenerGroups`, but returns one flat list in the order of the addresses. */
export async function openListeners(
  ...args: Parameters<typeof openListenerGroups>
): Promise<Listener[]> {
  return (await openListenerGroups(...args)).flat()
}

/** Whether a listener already receives the connections to a loopback address. */
function coversLoopbackAddress({ address }: Listener, { host, port }: TcpAddress): boolean {
  if (address.kind !== 'tcp' || address.port !== port) return false
  if (address.host === '::') return host === '::1' || !isIPv6Only(address)
  return address.host === host || (address.host === '0.0.0.0' && host === '127.0.0.1')
}

/** The errors if IPv6 is missing, or disabled on the loopback interface. */
const noIPv6Errors = ['EAFNOSUPPORT', 'EADDRNOTAVAIL']

/** Opens the same port on 127.0.0.1 and ::1, except where `others` already listen. */
async function openLoopback(
  address: Extract<ListenAddress, { kind: 'loopback' }>,
  backlog: number,
  others: readonly Listener[],
  open: OpenListener,
): Promise<Listener[]> {
  const listeners: Listener[] = []
  let { port } = address
  for (const loopback of expandLoopback(address)) {
    if (others.some((other) => coversLoopbackAddress(other, loopback))) continue
    try {
      const listener = await open({ ...loopback, port }, backlog)
      port = (listener.address as TcpAddress).port
      listeners.push(listener)
    } catch (error) {
      const { code = '' } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException
      // A port that the system chose is known to be free only on 127.0.0.1, and no client expects
      // it on ::1.
      const isTaken = address.port === 0 && code === 'EADDRINUSE'
      if (loopback.host === '::1' && (noIPv6Errors.includes(code) || isTaken)) continue
      // Kids hold an app's socket too, and would keep it listening.
      listeners.forEach(closeListenerForAllProcesses)
      throw error
    }
  }
  return listeners
}
