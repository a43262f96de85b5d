/**
 * Two network namespaces that are joined only to each other, by a link that delays every packet. So
 * TCP's handshake, ACKs and slow start take as long as on the internet. Needs root.
 */

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { withTimeout } from './processes.js'
import { fixture } from './test-process.js'

/** The address of the server's side. All its ports are free. */
export const nearHost = '192.0.2.1'

export interface DistantLink {
  /** The arguments with which `nsenter` runs a command on the server's side. */
  readonly near: readonly string[]
  /** The same for the clients' side. */
  readonly far: readonly string[]
  /** May be called twice. Rejects if the link has failed. */
  close(): Promise<void>
}

/** The reason why no link can be opened here, or false. */
export function distantLinkSkipReason(): string | false {
  if (process.getuid?.() !== 0) return 'needs root'
  const missing = ['unshare', 'nsenter', 'ip', 'python3'].find(
    (program) => spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0,
  )
  if (missing !== undefined) return `${missing} not installed`
  const { status, stderr } = spawnSync('unshare', '-n ip tuntap add near mode tap'.split(' '))
  return status !== 0 && `no network of its own: ${String(stderr).trim()}`
}

/** The link also ends with this process. */
export async function openDistantLink(roundTripMs: number): Promise<DistantLink> {
  const args = ['-n', 'python3', fixture('distance.py'), `${roundTripMs / 2}`]
  const relay = spawn('unshare', args, { stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = once(relay, 'exit')
  const firstLine = once(createInterface(relay.stdout), 'line')
  const [farPid] = await withTimeout(firstLine, 'the link to start').catch((error) => {
    relay.stdin.end()
    throw error
  })
  return {
    near: ['-t', `${relay.pid}`, '-n'],
    far: ['-t', farPid, '-n'],
    async close() {
      relay.stdin.end()
      const [code, signal] = await withTimeout(exited, 'the link to stop')
      if (code !== 0) throw new Error(`the link has ended with ${signal ?? code}`)
    },
  }
}
