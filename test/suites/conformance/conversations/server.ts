/** The server for one way and setting: a real parent with its kids, or an app under plain Node.js. */

import { mkdtempSync } from 'node:fs'
import { get } from 'node:http'
import type { NetConnectOpts } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import type { ServerStatus } from 'preforkd'
import { freePort } from '../../../support/harness/addresses.js'
import type { CertificatePair } from '../../../support/harness/certificates.js'
import { pollUntilEmpty } from '../../../support/harness/final-checks.js'
import { letTimePass } from '../../../support/harness/processes.js'
import { TestProcess } from '../../../support/harness/test-process.js'
import { type Conversation, longMs } from './exchanges.js'
import type { RecordFolder } from './records.js'
import { flagsOf, hasFlag, isSharedDrain, type Setting, type Transport } from './ways.js'

/** What all servers of a run share. */
export interface Site {
  readonly cli: string
  readonly directory: string
  readonly records: RecordFolder
  readonly certificate: CertificatePair
}

type Addresses = Partial<Record<Transport, { host: string; port: number } | { path: string }>>

/** On a busy machine, these would kill a kid that has done nothing wrong. */
const patientFlags = '--ready-timeout 2m --accept-timeout 2m'
const timeoutMs = 120_000

export class ConversationServer extends TestProcess {
  #addresses: Addresses = {}
  #control: string | undefined
  #isApp = false
  #setting: Setting = 'steady'

  static async create(site: Site, group: readonly Conversation[], plain?: 'plain') {
    const { way, plan } = group[0] as Conversation
    const directory = mkdtempSync(join(site.directory, 'server-'))
    const addresses: Addresses = {}
    for (const transport of new Set(group.map((each) => each.transport))) {
      addresses[transport] =
        transport === 'Unix'
          ? { path: join(directory, 'socket') }
          : { host: '127.0.0.1', port: await freePort() }
    }
    const control = join(directory, 'control')
    const file = fileURLToPath(new URL(`served/${way.file}.js`, import.meta.url))
    const args = plain
      ? [file]
      : [site.cli, '--control', control, ...argsFor(site, group, addresses, file)]
    const env = {
      CONVERSATIONS: site.directory,
      SERVE: way.serve,
      SHUTDOWN_CODE: isSharedDrain(plan.setting) ? 'on' : undefined,
      LISTEN: JSON.stringify(addresses),
      TLS_CERT: site.certificate.cert,
      TLS_KEY: site.certificate.key,
    }
    const server = new ConversationServer([process.execPath, ...args], { env, timeoutMs })
    server.#addresses = addresses
    server.#control = plain ? undefined : control
    server.#isApp = way.file === 'app'
    server.#setting = plan.setting
    return server
  }

  addressOf(transport: Transport): NetConnectOpts {
    return this.#addresses[transport] as NetConnectOpts
  }

  async waitUntilUp(): Promise<void> {
    if (this.#isApp) await this.waitForOutput('the app is up')
    if (this.#control !== undefined) await this.ready()
  }

  /** Resolves when the old kids are draining. */
  async reload(): Promise<void> {
    this.signal('SIGHUP')
    await this.logged(/^reloaded:/)
  }

  /** Checks, once all clients have left, that no kid has crashed and no slot is held. */
  async inspect(): Promise<{ fault?: string; details: string }> {
    const held = await pollUntilEmpty(async () => {
      const status = await this.#readStatus().catch((error: Error) => error)
      if (!(status instanceof Error) && status.counters.held === 0) return []
      await letTimePass(500)
      return [status instanceof Error ? status.message : `${status.counters.held} connections`]
    }, longMs)
    const crashes = this.lines(/^kid \d+ ended /)
    if (crashes.length > 0 && this.#setting !== 'crash')
      return {
        fault: 'a kid crashes',
        details: this.lines(/Error\b|^kid \d+ ended /)
          .join('; ')
          .slice(0, 600),
      }
    return held.length > 0 ? { fault: 'slots stay held', details: held.join() } : { details: '' }
  }

  async quit(): Promise<void> {
    this.killAll()
    await this.ended
  }

  #readStatus(): Promise<ServerStatus> {
    return new Promise((resolve, reject) => {
      get({ socketPath: this.#control, path: '/status', agent: false }, (response) =>
        resolve(json(response) as Promise<ServerStatus>),
      ).on('error', reject)
    })
  }
}

function argsFor(site: Site, group: readonly Conversation[], addresses: Addresses, file: string) {
  const { way, plan } = group[0] as Conversation
  const isBlocking = hasFlag(way, '--blocking')
  const pool = isBlocking ? `--kids ${countBlockingKids(group)}` : '--kids 1 --slots 500'
  const flags = [patientFlags, pool, way.flags, flagsOf(way, plan.setting)]
    .join(' ')
    .trim()
    .split(/ +/)
  if (way.file === 'app') return [...flags, file]
  for (const [transport, address] of Object.entries(addresses)) {
    const text = 'path' in address ? `unix:${address.path}` : `${address.host}:${address.port}`
    flags.push('--listen', transport === 'TLS' ? `${text}?tls` : text)
  }
  if (addresses.TLS)
    flags.push('--tls-cert', site.certificate.cert, '--tls-key', site.certificate.key)
  if (addresses.TLS) flags.push('--handshake-timeout', '2m')
  // A client that the machine delays may send its headers late, or its FIN long after them.
  if (hasFlag(way, '--protocol')) flags.push('--headers-timeout', '24s', '--skip-gone', 'off')
  return way.file === 'handler'
    ? [...flags, '--handler', file]
    : [...flags, '--program', `exec '${process.execPath}' '${file}'`]
}

/** A blocking kid holds one conversation at a time. A reload needs all of them to have begun. */
function countBlockingKids(group: readonly Conversation[]): number {
  const { setting } = (group[0] as Conversation).plan
  if (setting === 'crash' || isSharedDrain(setting)) return 1
  return setting === 'steady' ? Math.ceil(group.length / 2) : group.length
}
