/**
 * Creates hosts as network namespaces on a bridge that this process is also on, and starts programs
 * in them. All of it vanishes with this process.
 */

import { execFileSync } from 'node:child_process'
import { TestProcess } from '../../support/harness/test-process.js'

/** The addresses used in examples/hosts. */
const addresses = {
  balancer: '192.0.2.1',
  one: '192.0.2.11',
  two: '192.0.2.12',
  three: '192.0.2.13',
} as const

export type NetworkLocation = keyof typeof addresses
export type HostName = Exclude<NetworkLocation, 'balancer'>

/** The client address for a port at a location. */
export function addressAt(location: NetworkLocation, port: number) {
  return { kind: 'tcp', name: location, host: addresses[location], port } as const
}

const ip = (...args: string[]) => execFileSync('ip', args, { timeout: 10_000 })

/**
 * Creates the bridge and all namespaces. The network is isolated and has no route to the outside.
 */
export function createNetwork(): void {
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

/** Connects or disconnects a location's link. Packets are dropped while it is down. */
export function setLinkUp(location: NetworkLocation, isUp: boolean): void {
  ip('link', 'set', location, isUp ? 'up' : 'down')
}

/** Starts a program in a location's namespace. `ip` execs it, so the pid is the program's. */
export function startAt(location: NetworkLocation, args: readonly string[], env = {}): TestProcess {
  return new TestProcess(['ip', 'netns', 'exec', location, ...args], { env, timeoutMs: 60_000 })
}
