/**
 * Runs HAProxy or nginx with the configuration from examples/hosts, and queries HAProxy's view of
 * the hosts.
 */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { Client, placeOf } from '../clients/tcp.js'
import { until } from '../harness/processes.js'
import type { Started } from '../harness/started.js'
import type { ServerName } from './host.js'
import { type HostName, startAt } from './network.js'

export type BalancerName = 'haproxy' | 'nginx'

/**
 * Settings that only preforkd supports. For node:cluster, HAProxy only checks that the port accepts
 * connections.
 */
const onlyPreforkd =
  /^ *option httpchk.*\n| port 9000| weight 100| agent-\S+( \d\w*)?| send-proxy-v2/gm
const file = '/run/balancer/conf'

export class Balancer {
  #program: Started | undefined
  #loads = 0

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
    if (this.servers === 'cluster') conf = conf.replace(onlyPreforkd, '')
    conf = conf.replace(new RegExp(`^ *server ${absent} .*\n`, 'm'), '')
    writeFileSync(file, conf)
  }

  async start(): Promise<void> {
    this.#loads++
    if (this.name === 'haproxy') {
      this.#program = startAt('balancer', ['haproxy', '-W', '-db', '-f', file])
      await this.#program.prints('Loading success')
    } else {
      const own = 'daemon off; pid /run/balancer/pid; error_log stderr notice;'
      this.#program = startAt('balancer', ['nginx', '-c', file, '-g', own])
      await this.#program.prints('start worker process ')
    }
  }

  /** Reloads HAProxy's configuration. */
  async reload(): Promise<void> {
    this.#program?.signal('SIGUSR2')
    await this.#program?.prints('Loading success', ++this.#loads)
  }

  /**
   * Sets a host to `ready` or `drain` in HAProxy, and for `drain` waits until it has no requests
   * left. Does nothing for nginx, which must find out by itself.
   */
  async sends(host: HostName, wanted: boolean): Promise<void> {
    if (this.name === 'nginx') return
    const said = await ask(`set server app/${host} state ${wanted ? 'ready' : 'drain'}`)
    if (said.trim() !== '') throw new Error(`HAProxy says: ${said}`)
    if (!wanted) await this.#shows(host, 'scur', (requests) => requests === '0')
  }

  /** Resolves once HAProxy reports a host as up, or as not up. */
  async finds(host: HostName, up: boolean): Promise<void> {
    await this.#shows(host, 'status', (status) => (status === 'UP') === up)
  }

  async #shows(host: HostName, column: string, isSo: (value: string) => boolean): Promise<void> {
    const shows = async () => {
      const lines = (await ask('show stat')).split('\n').map((line) => line.split(','))
      const row = lines.find(([backend, server]) => backend === 'app' && server === host)
      return isSo(row?.[lines[0]?.indexOf(column) ?? -1] ?? 'nothing')
    }
    await until(shows, `HAProxy to show another ${column} of ${host}`, 30_000)
  }
}

/** Sends a command to HAProxy's runtime API and returns the response. */
async function ask(command: string): Promise<string> {
  const client = new Client(placeOf('unix:/run/haproxy.sock'), { send: `${command}\n` })
  const { result, text } = await client.outcome
  if (result !== 'ok') throw new Error(`HAProxy does not answer to '${command}': ${result}`)
  return text
}
