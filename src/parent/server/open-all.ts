/**
 * Opens a server's listeners at startup: new sockets, activated sockets, and those inherited from
 * an old parent.
 */

import { UsageError } from '../../errors.js'
import {
  formatListenAddress,
  hasClients,
  type ListenAddress,
} from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { cannotListen } from '../../system/sockets/listen-failure.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/new-listener.js'
import { type Open, openEach } from '../../system/sockets/open-listeners.js'
import type { Adopted, Attached, HandedAddress, Handover, KeyedListener } from '../loop/attached.js'

/** The address that stands for all activated sockets. It is also the key of their listeners. */
const handedIn: HandedAddress = { kind: 'handed', name: 'systemd', wanted: 'all' }
export const keyOfHanded = formatListenAddress(handedIn)

/**
 * Opens all listeners, in the order of the `listen` option. If it throws ListenError or UsageError,
 * everything opened here is closed again, and activated sockets are left unchanged.
 */
export async function openAll(
  options: Options,
  handover?: Handover,
  adopting?: Attached,
): Promise<KeyedListener[]> {
  if (!hasClients(options)) return []
  // A program that calls listen() itself also gets the activated sockets.
  const given = options.listen.length === 0 && adopting?.areHanded ? [handedIn] : options.listen
  const listen = given.map((address) => forKidsOf(options, address))
  const handed = listen.filter(isHandedIn)
  const groups: (readonly ListenAddress[])[] = listen
    .filter((address) => !isHandedIn(address))
    .map((address) => [address])
  // Adopt activated sockets as one group: no fd may be used twice, and one address may match
  // several.
  if (handed.length > 0) groups.push(handed)
  const wanted = groups.map((addresses) => {
    const key = addresses.map(formatListenAddress).join(' ')
    // Only the old parent knows which sockets these keys stand for. `0` is an ephemeral loopback
    // port.
    const isUnknown = addresses === handed || key === '0'
    return { key, addresses, listeners: (isUnknown && handover?.claim(key)) || [] }
  })
  const open: Open = async (address, backlog) =>
    handover?.claim(formatListenAddress(address), address.name)[0] ?? openListener(address, backlog)
  const ofOthers = wanted.find(({ addresses }) => addresses === handed)
  const adopted = ofOthers?.listeners.length === 0 ? adopt(handed, adopting) : undefined
  ofOthers?.listeners.push(...(adopted?.listeners ?? []))
  try {
    const lacking = wanted.filter(({ listeners }) => listeners.length === 0)
    const opened = await openEach(
      lacking.flatMap(({ addresses }) => addresses),
      options.backlog,
      wanted.flatMap(({ listeners }) => listeners),
      open,
    )
    for (const [i, { listeners }] of lacking.entries()) listeners.push(...(opened[i] ?? []))
    for (const { addresses, listeners } of wanted) {
      if (addresses.length === 1) for (const each of listeners) heedTls(each, addresses[0])
    }
    const all = wanted.flatMap(({ key, listeners }) =>
      listeners.map((listener) => ({ key, listener })),
    )
    refuseUnknownDepth(options, all)
    adopted?.keep()
    return all
  } catch (error) {
    for (const each of wanted.flatMap(({ listeners }) => listeners)) {
      if (!each.inherited) closeListener(each)
    }
    adopted?.abandon()
    throw error
  }
}

/** @throws ListenError, UsageError */
function adopt(addresses: readonly HandedAddress[], by: Attached | undefined): Adopted {
  if (by?.adopt !== undefined) return by.adopt(addresses)
  throw cannotListen(
    addresses[0] ?? handedIn,
    'this build of preforkd does not support inherited sockets',
  )
}

/**
 * Limits a bare port to 127.0.0.1 for `kid` and `server`. A kid in another language may support
 * only one listener, and a server looks up one fd per name, so clients of a second listener would
 * never be served.
 */
function forKidsOf({ serves }: Options, address: ListenAddress): ListenAddress {
  const knowsOne = serves.kind === 'kid' || serves.kind === 'server'
  return knowsOne && address.kind === 'loopback' ? { ...address, ipv4Only: true } : address
}

/** An upgrade may turn TLS on or off for an address while keeping its listener. */
function heedTls(listener: Listener, address: ListenAddress | undefined): void {
  if (address?.tls) listener.address.tls = true
  else delete listener.address.tls
}

function isHandedIn(address: ListenAddress): address is HandedAddress {
  return address.kind === 'fd' || address.kind === 'handed'
}

function refuseUnknownDepth(options: Options, opened: readonly KeyedListener[]): void {
  const without = opened.find(({ listener }) => !listener.depthKnown)
  if (options.shedAfter === undefined || without === undefined) return
  const address = formatListenAddress(without.listener.address)
  throw new UsageError(
    `shedAfter cannot be enforced for ${address}: its queue length is unknown, and so are the waiting times`,
  )
}
