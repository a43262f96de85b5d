/** Starts the servers of a scenario, directly or behind nginx, and checks how they end. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { portOf } from '../../support/clients/tcp.js'
import { freePort } from '../../support/harness/addresses.js'
import { nginxConfig } from '../../support/harness/peers.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

export const kidCount = 4
/** For any single wait. A thousand clients and their server share the CPUs. */
export const timeoutMs = 120_000

/** One scenario. Resolves with its figures, or rejects with what did not hold. */
export type Scenario = (folder: string) => Promise<string>

export interface Rig {
  readonly server: TestProcess
  /** The URL for clients. */
  readonly url: string
  /** Reloads, and returns how many seconds it took until the last old kid had exited. */
  reload(): Promise<number>
}

export interface RigOptions {
  /** The program in `apps`, and its arguments. */
  readonly app: readonly string[]
  readonly flags?: readonly string[]
  readonly isProxied?: boolean
}

/** Runs `use` with a server. Rejects if that logs a warning or fails to stop. */
export async function withRig<Result>(
  folder: string,
  { app, flags = [], isProxied = false }: RigOptions,
  use: (rig: Rig) => Promise<Result>,
): Promise<Result> {
  const poolFlags = ['--no-config', '--listen', '127.0.0.1:0', '--kids', `${kidCount}`]
  const command = [process.execPath, cliPath, ...poolFlags, ...flags, ...app]
  const server = new TestProcess(command, { cwd: join(folder, 'apps'), timeoutMs })
  const proxyFolder = mkdtempSync(join(tmpdir(), 'preforkd-nginx-'))
  let proxy: TestProcess | undefined
  try {
    await server.ready()
    const port = isProxied ? await freePort() : portOf(server)
    if (isProxied) {
      proxy = startNginx(proxyFolder, port, portOf(server))
      await proxy.waitUntilListening(port)
    }
    const url = `http://127.0.0.1:${port}`
    const result = await use({ server, url, reload: () => reload(server) })
    check((await server.signalAndWait('SIGTERM')) === 0, 'the server did not stop with code 0')
    // The load of the clients may block or overload a kid for a moment.
    // The cluster adapter of the first kid greets the others before they listen.
    const warnings = unexpectedWarnings(server.log, [/block|^overload/, /but there is no listener/])
    check(warnings.length === 0, `the log warns: ${warnings[0]?.msg}`)
    return result
  } catch (error) {
    // A client sees only a 502 or a closed connection. The logs have the cause.
    const warnings = unexpectedWarnings(server.log, []).map(({ msg }) => msg)
    console.log([...warnings, proxy?.outputTail ?? ''].join('\n'))
    throw error
  } finally {
    server.killAll()
    proxy?.killAll()
    rmSync(proxyFolder, { recursive: true, force: true })
  }
}

async function reload(server: TestProcess): Promise<number> {
  const oldPids = server.kids
  const outcome = /^reload(ed| failed)/
  const count = server.lines(outcome).length + 1
  const startedAt = performance.now()
  server.signal('SIGHUP')
  const { msg } = await server.logged(outcome, count)
  check(msg.startsWith('reloaded'), msg)
  await waitUntil(() => !oldPids.some(isAlive), 'the old kids to exit', timeoutMs)
  return (performance.now() - startedAt) / 1_000
}

/** nginx with keep-alive to its upstream, and no affinity. */
export function startNginx(folder: string, port: number, upstreamPort: number): TestProcess {
  const http = `
    map $http_upgrade $upstream_connection { default upgrade; '' ''; }
    upstream app { server 127.0.0.1:${upstreamPort}; keepalive 64; }
    server {
      listen 127.0.0.1:${port} backlog=4096;
      location / {
        proxy_pass http://app;
        proxy_http_version 1.1;
        proxy_buffering off;
        proxy_set_header Host $http_host;
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $upstream_connection;
      }
    }`
  const file = join(folder, 'nginx.conf')
  writeFileSync(file, nginxConfig(folder, http, { connections: 16_384 }))
  const env = { PATH: `${process.env.PATH}:/usr/sbin` }
  return new TestProcess(['nginx', '-e', 'stderr', '-p', folder, '-c', file], { env })
}

/** @throws Error with `failure` unless `isTrue` */
export function check(isTrue: boolean, failure: string): void {
  if (!isTrue) throw new Error(failure)
}

/** Returns the largest share of one kid, where 1 is even. @throws Error if it is above 2 */
export function checkShares(owners: readonly unknown[]): number {
  const counts = [...new Set(owners)].map((pid) => owners.filter((each) => each === pid).length)
  const share = (Math.max(...counts) * kidCount) / owners.length
  check(share <= 2, `a kid owns ${share.toFixed(2)} times its share: ${counts.join(', ')}`)
  return share
}

/** Runs `action` for 0 to `count - 1`, with at most `concurrency` calls in progress. */
export async function mapConcurrently<Result>(
  count: number,
  concurrency: number,
  action: (index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  let next = 0
  const work = async () => {
    for (let index = next++; index < count; index = next++) results[index] = await action(index)
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  return results
}
