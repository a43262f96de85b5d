/** Opens a server's listeners: new sockets, those of other programs, and those of an earlier parent. Used once, at the start. */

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

/** All sockets that were handed in. Their listeners have this key. */
const handedIn: HandedAddress = { kind: 'handed', name: 'systemd', wanted: 'all' }
export const keyOfHanded = formatListenAddress(handedIn)

/**
 * Returns all listeners, in the order of the option. If it throws ListenError or UsageError, everything that was opened
 * here is closed, and handed-in sockets are unchanged.
 */
export async function openAll(
  options: Options,
  handover?: Handover,
  adopting?: Attached,
): Promise<KeyedListener[]> {
  if (!hasClients(options)) return []
  // A program that listens itself also gets what was handed in.
  const given = options.listen.length === 0 && adopting?.areHanded ? [handedIn] : options.listen
  const listen = given.map((address) => forKidsOf(options, address))
  const handed = listen.filter(isHandedIn)
  const groups: (readonly ListenAddress[])[] = listen
    .filter((address) => !isHandedIn(address))
    .map((address) => [address])
  // Take handed-in sockets together: no descriptor may be used twice, and one address may stand for several.
  if (handed.length > 0) groups.push(handed)
  const wanted = groups.map((addresses) => {
    const key = addresses.map(formatListenAddress).join(' ')
    // Which sockets these stand for, only the parent before knew. `0` is any port of this machine.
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
 * A kid in another language may know one listener only, and a server that accepts by itself finds one descriptor under a
 * name. They would leave clients of a second listener waiting. So a port alone is only 127.0.0.1 for them.
 */
function forKidsOf({ serves }: Options, address: ListenAddress): ListenAddress {
  const knowsOne = serves.kind === 'kid' || serves.kind === 'server'
  return knowsOne && address.kind === 'loopback' ? { ...address, ipv4Only: true } : address
}

/** An upgrade may begin or end to encrypt at an address. Its listener is the same. */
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
