/** Hosts in network namespaces, joined by a switch at which this process is too; and programs that run there. All end with it. */

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { until, within } from '../harness/processes.js'

/** The addresses that examples/hosts has. */
const addresses = {
  balancer: '192.0.2.1',
  one: '192.0.2.11',
  two: '192.0.2.12',
  three: '192.0.2.13',
} as const

export type Location = keyof typeof addresses
export type HostName = Exclude<Location, 'balancer'>

/** A port of a location, for clients. */
export function placeOf(location: Location, port: number) {
  return { kind: 'tcp', name: location, host: addresses[location], port } as const
}

const ip = (...words: string[]) => execFileSync('ip', words, { timeout: 10_000 })

/** Makes the switch, and all locations. Nothing else is on it, and there is no way out. */
export function makeNetwork(): void {
  ip('link', 'add', 'switch', 'type', 'bridge')
  ip('address', 'add', '192.0.2.100/24', 'dev', 'switch')
  ip('link', 'set', 'switch', 'up')
  for (const [location, address] of Object.entries(addresses)) {
    ip('netns', 'add', location)
    ip('link', 'add', location, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', location)
    ip('link', 'set', location, 'master', 'switch', 'up')
    ip('-n', location, 'address', 'add', `${address}/24`, 'dev', 'eth0')
    for (const device of ['lo', 'eth0']) ip('-n', location, 'link', 'set', device, 'up')
  }
}

/** Pulls out a cable, or puts it in again. What is sent meanwhile is lost. */
export function plug(location: Location, isIn: boolean): void {
  ip('link', 'set', location, isIn ? 'up' : 'down')
}

export class Program {
  readonly process: ChildProcess
  /** Settles with its exit code. */
  readonly ended: Promise<number | null>
  /** Standard output and error. */
  said = ''

  constructor(location: Location, words: readonly string[], env: NodeJS.ProcessEnv = {}) {
    // `ip` becomes that program, so the process has its pid.
    this.process = spawn('ip', ['netns', 'exec', location, ...words], {
      env: { PATH: process.env.PATH, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    this.ended = once(this.process, 'close').then(([code]) => code)
    for (const stream of [this.process.stdout, this.process.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.said += text
      })
    }
  }

  async says(what: string, times = 1): Promise<void> {
    const enough = () => this.said.split(what).length > times
    const runs = () => this.process.exitCode === null && this.process.signalCode === null
    await until(() => enough() || !runs(), `'${what}', not:\n${this.said}`)
    if (!enough()) throw new Error(`ended before it said '${what}':\n${this.said}`)
  }

  end(signal: NodeJS.Signals): Promise<number | null> {
    this.process.kill(signal)
    return within(this.ended, `the end by ${signal} of:\n${this.said}`, 60_000)
  }
}
