/**
 * Opens a server's listeners at startup: new sockets, activated sockets, and those inherited from
 * an old parent.
 */

import { UsageError } from '../../common/errors.js'
import {
  formatListenAddress,
  hasClients,
  type ListenAddress,
} from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { createListenError } from '../../system/sockets/listen-failure.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/open-listener.js'
import { type OpenListener, openListenerGroups } from '../../system/sockets/open-listeners.js'
import type {
  ActivatedAddress,
  AdoptedListeners,
  Handover,
  KeyedListener,
  SocketActivation,
} from '../loop/features.js'

/** The address that stands for all activated sockets. It is also the key of their listeners. */
const allActivatedSocketsAddress: ActivatedAddress = {
  kind: 'handed',
  name: 'systemd',
  wanted: 'all',
}
export const activatedSocketsKey = formatListenAddress(allActivatedSocketsAddress)

/**
 * Opens all listeners, in the order of the `listen` option. If it throws ListenError or UsageError,
 * everything opened here is closed again, and activated sockets are left unchanged.
 */
export async function openListeners(
  options: Options,
  handover?: Handover,
  activation?: SocketActivation,
): Promise<KeyedListener[]> {
  if (!hasClients(options)) return []
  // An app that calls listen() itself also gets the activated sockets.
  const configuredAddresses =
    options.listen.length === 0 && activation?.hasActivatedSockets
      ? [allActivatedSocketsAddress]
      : options.listen
  const addresses = configuredAddresses.map((address) =>
    restrictForThirdPartyKids(options, address),
  )
  const activatedAddresses = addresses.filter(isActivatedAddress)
  const groups: (readonly ListenAddress[])[] = addresses
    .filter((address) => !isActivatedAddress(address))
    .map((address) => [address])
  // Adopt activated sockets as one group: no fd may be used twice, and one address may match
  // several.
  if (activatedAddresses.length > 0) groups.push(activatedAddresses)
  const requests = groups.map((addresses) => {
    const key = addresses.map(formatListenAddress).join(' ')
    // Only the old parent knows which sockets these keys stand for. `0` is an ephemeral loopback
    // port.
    const isUnknown = addresses === activatedAddresses || key === '0'
    return { key, addresses, listeners: (isUnknown && handover?.claimListeners(key)) || [] }
  })
  const open: OpenListener = async (address, backlog) =>
    handover?.claimListeners(formatListenAddress(address), address.name)[0] ??
    openListener(address, backlog)
  const activatedRequest = requests.find(({ addresses }) => addresses === activatedAddresses)
  const adopted =
    activatedRequest?.listeners.length === 0
      ? adoptActivatedListeners(activatedAddresses, activation)
      : undefined
  activatedRequest?.listeners.push(...(adopted?.listeners ?? []))
  try {
    const unopenedRequests = requests.filter(({ listeners }) => listeners.length === 0)
    const openedGroups = await openListenerGroups(
      unopenedRequests.flatMap(({ addresses }) => addresses),
      options.backlog,
      requests.flatMap(({ listeners }) => listeners),
      open,
    )
    for (const [i, { listeners }] of unopenedRequests.entries())
      listeners.push(...(openedGroups[i] ?? []))
    for (const { addresses, listeners } of requests) {
      if (addresses.length === 1)
        for (const listener of listeners) applyTlsFlag(listener, addresses[0])
    }
    const keyedListeners = requests.flatMap(({ key, listeners }) =>
      listeners.map((listener) => ({ key, listener })),
    )
    assertBacklogLengthKnown(options, keyedListeners)
    adopted?.takeOwnership()
    return keyedListeners
  } catch (error) {
    for (const listener of requests.flatMap(({ listeners }) => listeners)) {
      if (!listener.inherited) closeListener(listener)
    }
    adopted?.abandon()
    throw error
  }
}

/** @throws ListenError, UsageError */
function adoptActivatedListeners(
  addresses: readonly ActivatedAddress[],
  activation: SocketActivation | undefined,
): AdoptedListeners {
  if (activation !== undefined) return activation.adoptSockets(addresses)
  throw createListenError(
    addresses[0] ?? allActivatedSocketsAddress,
    'this build of preforkd does not support inherited sockets',
  )
}

/**
 * Limits a bare port to 127.0.0.1 for `kid` and `server`. A kid in another language may support
 * only one listener, and a server looks up one fd per name, so clients of a second listener would
 * never be served.
 */
function restrictForThirdPartyKids({ serves }: Options, address: ListenAddress): ListenAddress {
  const needsSingleListener = serves.kind === 'kid' || serves.kind === 'server'
  return needsSingleListener && address.kind === 'loopback'
    ? { ...address, ipv4Only: true }
    : address
}

/** An upgrade may turn TLS on or off for an address while keeping its listener. */
function applyTlsFlag(listener: Listener, address: ListenAddress | undefined): void {
  if (address?.tls) listener.address.tls = true
  else delete listener.address.tls
}

function isActivatedAddress(address: ListenAddress): address is ActivatedAddress {
  return address.kind === 'fd' || address.kind === 'handed'
}

function assertBacklogLengthKnown(
  options: Options,
  openedListeners: readonly KeyedListener[],
): void {
  // For TCP it depends on the host, which gets a warning instead: see degradations.ts.
  const listenerWithoutDepth = openedListeners.find(
    ({ listener }) => listener.address.kind === 'unix',
  )
  if (options.shedAfter === undefined || listenerWithoutDepth === undefined) return
  const address = formatListenAddress(listenerWithoutDepth.listener.address)
  throw new UsageError(
    `shedAfter cannot be enforced for ${address}: its queue length is unknown, and so are the waiting times`,
  )
}
