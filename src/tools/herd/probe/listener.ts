/** Finds the listener behind an address, and lists its connections. It sends nothing to it. */

import { lookup } from 'node:dns/promises'
import { type Stats, statSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { basename, isAbsolute } from 'node:path'
import pTimeout from 'p-timeout'
import { isSameFile } from '../../../common/directory.js'
import { UsageError } from '../../../common/errors.js'
import { pathInRootOf, workingDirectoryLink } from '../../../system/processes/process-info.js'
import { readUnixSockets, type UnixSocket } from '../../../system/sockets/network-namespace.js'
import { readTcpConnections, readTcpListeners } from '../../../system/sockets/tcp-listeners.js'
import { findSocketHolders } from './processes.js'
import {
  type Endpoint,
  requireLocalHosts,
  selectListeners,
  splitAddress,
  type Target,
} from './target.js'

/** The listening sockets of one address on this machine. */
export interface Listener {
  readonly endpoint: Endpoint
  readonly inodes: readonly number[]
  /** Its open connections and, for TCP, those in TIME_WAIT. */
  listConnections(): ServerConnection[]
}

/** The server's end of a connection. */
export interface ServerConnection {
  /** 0 if no process of the server holds it. */
  readonly inode: number
  /** Undefined for a Unix socket. */
  readonly clientPort?: number
}

const lookupTimeoutMs = 2_000

/** @throws UsageError if the address belongs to another machine, or nothing listens on it */
export async function findListener({ endpoint, label }: Target): Promise<Listener> {
  const listener =
    'path' in endpoint
      ? findUnixListener(endpoint.path)
      : await findTcpListener(endpoint.host, endpoint.port, label)
  if (listener === undefined) throw new UsageError(`nothing is listening on ${label}`)
  return listener
}

async function findTcpListener(
  name: string,
  port: number,
  label: string,
): Promise<Listener | undefined> {
  const listeners = readTcpListeners('self')
  const ownHosts = Object.values(networkInterfaces()).flatMap((list = []) =>
    list.map(({ address }) => address),
  )
  const hosts = await resolveHost(name || 'localhost')
  if (name === '') hosts.push(...listeners.map(({ address }) => splitAddress(address).host))
  const selected = selectListeners(requireLocalHosts(label, hosts, ownHosts), port, listeners)
  if (selected === undefined) return undefined
  const listConnections = () =>
    readTcpConnections(port).flatMap(({ inode, address, peerAddress }) => {
      const [local, peer] = [splitAddress(address), splitAddress(peerAddress)]
      if (local.port === port) return [{ inode, clientPort: peer.port }]
      // If a local client closes first, only its own end remains, in TIME_WAIT.
      return ownHosts.includes(peer.host) ? [{ inode: 0, clientPort: local.port }] : []
    })
  return { endpoint: { host: selected.host, port }, inodes: selected.inodes, listConnections }
}

async function resolveHost(name: string): Promise<string[]> {
  if (/(^|\.)localhost$/i.test(name)) return ['127.0.0.1', '::1']
  try {
    const results = await pTimeout(lookup(name, { all: true }), { milliseconds: lookupTimeoutMs })
    return results.map(({ address }) => address)
  } catch {
    throw new UsageError(`cannot resolve ${name}: herd test needs an address of this machine`)
  }
}

function findUnixListener(path: string): Listener | undefined {
  if (statSocketFile(path) === undefined) return undefined
  const listeners = readUnixSockets().filter(({ isListening }) => isListening)
  const namesakes = listeners.filter((socket) => basename(socket.path) === basename(path))
  // The socket of an unrelated server may be deleted or out of our reach.
  const matches = listeners.filter(
    (socket) =>
      (isAbsolute(socket.path) && isSameFile(socket.path, path)) ||
      (namesakes.includes(socket) &&
        resolveInHolders(socket).some((each) => isSameFile(each, path))),
  )
  if (matches.length === 0) {
    if (namesakes.every((socket) => isAbsolute(socket.path))) return undefined
    throw new UsageError(
      `cannot find the listener of ${path}: a server that binds a relative path must be yours, and stay in its directory`,
    )
  }
  return {
    endpoint: { path },
    inodes: matches.map(({ inode }) => inode),
    listConnections: () =>
      readUnixSockets().filter((socket) => !socket.isListening && socket.path === matches[0]?.path),
  }
}

/** A socket's path is relative to the root or the working directory of the process that bound it. */
function resolveInHolders({ inode, path }: UnixSocket): string[] {
  return findSocketHolders([inode]).map((pid) =>
    isAbsolute(path) ? pathInRootOf(pid, path) : `${workingDirectoryLink(pid)}/${path}`,
  )
}

function statSocketFile(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch (error) {
    throw new UsageError(`cannot access ${path}: ${(error as NodeJS.ErrnoException).code}`)
  }
}
