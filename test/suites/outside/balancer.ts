/**
 * Runs HAProxy or nginx with the configuration from examples/hosts, and queries HAProxy's view of
 * the hosts.
 */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { Client, resolveEndpoint } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import type { TestProcess } from '../../support/harness/test-process.js'
import type { ServerName } from './host.js'
import { type HostName, startAt } from './network.js'

export type BalancerName = 'haproxy' | 'nginx'

/**
 * Settings that only preforkd supports. For node:cluster, HAProxy only checks that the port accepts
 * connections.
 */
const preforkdOnlySettings =
  /^ *option httpchk.*\n| port 9000| weight 100| agent-\S+( \d\w*)?| send-proxy-v2/gm
const configPath = '/run/balancer/conf'

export class Balancer {
  #program: TestProcess | undefined
  #configLoadCount = 0

  constructor(
    readonly name: BalancerName,
    readonly servers: ServerName,
  ) {
    mkdirSync('/run/balancer')
  }

  /** Writes the example configuration, omitting a host that has not been added yet. */
  configure(absent?: HostName): void {
    const example = this.name === 'haproxy' ? 'haproxy.cfg' : 'nginx.conf'
    let conf = readFileSync(`examples/hosts/${example}`, 'utf8')
    if (this.servers === 'cluster') conf = conf.replace(preforkdOnlySettings, '')
    conf = conf.replace(new RegExp(`^ *server ${absent} .*\n`, 'm'), '')
    writeFileSync(configPath, conf)
  }

  async start(): Promise<void> {
    this.#configLoadCount++
    if (this.name === 'haproxy') {
      this.#program = startAt('balancer', ['haproxy', '-W', '-db', '-f', configPath])
      await this.#program.waitForOutput('Loading success')
    } else {
      const globalDirectives = 'daemon off; pid /run/balancer/pid; error_log stderr notice;'
      this.#program = startAt('balancer', ['nginx', '-c', configPath, '-g', globalDirectives])
      await this.#program.waitForOutput('start worker process ')
    }
  }

  /** Reloads HAProxy's configuration. */
  async reload(): Promise<void> {
    this.#program?.signal('SIGUSR2')
    await this.#program?.waitForOutput('Loading success', ++this.#configLoadCount)
  }

  /**
   * Sets a host to `ready` or `drain` in HAProxy, and for `drain` waits until it has no requests
   * left. Does nothing for nginx, which must find out by itself.
   */
  async setEnabled(host: HostName, isEnabled: boolean): Promise<void> {
    if (this.name === 'nginx') return
    const response = await sendHaproxyCommand(
      `set server app/${host} state ${isEnabled ? 'ready' : 'drain'}`,
    )
    if (response.trim() !== '') throw new Error(`HAProxy replied: ${response}`)
    if (!isEnabled) await this.#waitForStat(host, 'scur', (requests) => requests === '0')
  }

  /** Resolves once HAProxy reports a host as up, or as not up. */
  async waitForHealth(host: HostName, up: boolean): Promise<void> {
    await this.#waitForStat(host, 'status', (status) => (status === 'UP') === up)
  }

  async #waitForStat(
    host: HostName,
    column: string,
    predicate: (value: string) => boolean,
  ): Promise<void> {
    const hasExpectedStatus = async () => {
      const lines = (await sendHaproxyCommand('show stat'))
        .split('\n')
        .map((line) => line.split(','))
      const row = lines.find(([backend, server]) => backend === 'app' && server === host)
      return predicate(row?.[lines[0]?.indexOf(column) ?? -1] ?? 'nothing')
    }
    await waitUntil(hasExpectedStatus, `HAProxy to show another ${column} of ${host}`, 30_000)
  }
}

/** Sends a command to HAProxy's runtime API and returns the response. */
async function sendHaproxyCommand(command: string): Promise<string> {
  const client = new Client(resolveEndpoint('unix:/run/haproxy.sock'), { send: `${command}\n` })
  const { result, text } = await client.outcome
  if (result !== 'ok') throw new Error(`HAProxy does not answer to '${command}': ${result}`)
  return text
}
