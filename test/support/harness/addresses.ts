/** Addresses for test servers: free ports, and directories for Unix sockets. */

import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { connectTo, type Endpoint } from '../clients/tcp.js'

/** Whether a connection to the endpoint succeeds. */
export async function isListening(endpoint: Endpoint): Promise<boolean> {
  const socket = connectTo(endpoint)
  const connected = once(socket, 'connect').then(Boolean, () => false)
  return connected.finally(() => socket.destroy())
}

/*
 * A port that was free a moment ago may be taken by the time a server binds it. So ports come from
 * below the ephemeral range, where the kernel assigns none, and each test process has a block of
 * its own there. It reserves the block by listening on its first port until it exits.
 */
const firstBlockPort = 20_000
const portsPerBlock = 100
const blockCount = 120

let reservedBlock: Promise<number> | undefined
let nextOffset = 1

/** Reserves this process's block of ports, which takes one fd. Returns its first port. */
export function reservePortBlock(): Promise<number> {
  reservedBlock ??= findPortBlock()
  return reservedBlock
}

async function findPortBlock(): Promise<number> {
  for (let i = 0; i < blockCount; i++) {
    const port = firstBlockPort + ((process.pid + i) % blockCount) * portsPerBlock
    if ((await tryListen(port))?.unref()) return port
  }
  throw new Error('all blocks of test ports are taken')
}

function tryListen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1')
  return once(server, 'listening').then(
    () => server,
    () => undefined,
  )
}

async function isFree(port: number): Promise<boolean> {
  const server = await tryListen(port)
  if (server !== undefined) await once(server.close(), 'close')
  return server !== undefined
}

/** The first of `count` consecutive free ports, which no other test process will take. */
export async function freePorts(count = 1): Promise<number> {
  const block = await reservePortBlock()
  for (let tried = 0; tried < portsPerBlock; tried += count) {
    if (nextOffset + count > portsPerBlock) nextOffset = 1
    const first = block + nextOffset
    nextOffset += count
    const probes = Array.from({ length: count }, (_, i) => isFree(first + i))
    if ((await Promise.all(probes)).every(Boolean)) return first
  }
  throw new Error(`no ${count} free ports in a row`)
}

/** A free port, which no other test process will take. */
export function freePort(): Promise<number> {
  return freePorts(1)
}

/**
 * A temporary directory whose path is short enough for Unix sockets, unlike tap's testdir. Removed
 * after the test.
 */
export function shortTempDirectory(t: Test): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'preforkd-')))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}
