/** A server behind a `current` symlink, with or without nginx, and its clients. */

import { copyFileSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ControlClient, RequestRefusedError } from '../../../src/cli/ctl/client.js'
import type { ReloadReport } from '../../../src/parent/server/reloads.js'
import { portOf } from '../../support/clients/tcp.js'
import { freePort } from '../../support/harness/addresses.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { startNginx, timeoutMs } from '../sessions/rig.js'
import { Clients } from './clients.js'

export interface ReloadResult {
  readonly verdict: ReloadReport['check']['verdict'] | 'failed'
  readonly detail: string
  readonly seconds: number
}

export interface SiteOptions {
  readonly isProxied: boolean
  /** `--single` instead of two kids. */
  readonly isSingle: boolean
  /** How long each new release takes until it listens. */
  readonly startMs: number
}

export interface Site {
  readonly clients: Clients
  /** Deploys a release with one of the behaviors in app.cjs. */
  deploy(behavior: string): Promise<ReloadResult>
  /** Returns to the first behavior, without a check. */
  restore(): Promise<unknown>
}

/** The `keepalive` of nginx. */
const proxyPoolSize = 64

export async function withSite<Result>(
  behavior: string,
  { isProxied, isSingle, startMs }: SiteOptions,
  use: (site: Site) => Promise<Result>,
): Promise<Result> {
  const root = mkdtempSync(join(tmpdir(), 'preforkd-reloads-'))
  linkRelease(root, behavior)
  const socket = join(root, 'control')
  const flags = ['--no-config', '--listen', '127.0.0.1:0', '--control', socket]
  flags.push(isSingle ? '--single' : '--kids=2')
  // Many servers start at once.
  flags.push('--ready-timeout', '2m')
  const command = [process.execPath, cliPath, ...flags, 'current/app.cjs']
  const server = new TestProcess(command, { cwd: root, timeoutMs })
  let proxy: TestProcess | undefined
  let clients: Clients | undefined
  try {
    await server.ready()
    const port = isProxied ? await freePort() : portOf(server)
    clients = new Clients(port)
    if (isProxied) {
      proxy = startNginx(root, port, portOf(server))
      await proxy.waitUntilListening(port)
      // The worst case: a burst has filled the pool, so nginx needs no new connection.
      await Promise.all(Array.from({ length: proxyPoolSize }, () => clients?.request('/report')))
    }
    const control = new ControlClient(socket, timeoutMs)
    const deploy = (next: string) => {
      linkRelease(root, next, startMs)
      return reload(control)
    }
    const restore = () => {
      linkRelease(root, behavior)
      return control.postAndWait('/reload?force=yes')
    }
    return await use({ clients, deploy, restore })
  } finally {
    await clients?.stop()
    server.killAll()
    proxy?.killAll()
    rmSync(root, { recursive: true, force: true })
  }
}

function linkRelease(root: string, behavior: string, startMs = 0): void {
  const release = mkdtempSync(join(root, 'release-'))
  copyFileSync(new URL('app.cjs', import.meta.url), join(release, 'app.cjs'))
  writeFileSync(join(release, 'behavior.json'), JSON.stringify({ behavior, startMs }))
  symlinkSync(release, join(root, 'next'))
  renameSync(join(root, 'next'), join(root, 'current'))
}

async function reload(control: ControlClient): Promise<ReloadResult> {
  const startedAt = performance.now()
  const result = await control.postAndWait('/reload').then(
    (answer) => (answer as ReloadReport).check,
    (error: unknown) => {
      if (!(error instanceof RequestRefusedError)) throw error
      return { verdict: 'failed' as const, detail: error.message }
    },
  )
  return { ...result, seconds: (performance.now() - startedAt) / 1_000 }
}
