/** Hosts in network namespaces, joined by a switch at which this process is too; and programs that run there. All end with it. */

import { execFileSync } from 'node:child_process'
import { Started } from '../harness/started.js'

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

/** Starts a program at a location. `ip` becomes that program, so the process has its pid. */
export function startAt(location: Location, words: readonly string[], env = {}): Started {
  return new Started(['ip', 'netns', 'exec', location, ...words], { env, patience: 60_000 })
}
