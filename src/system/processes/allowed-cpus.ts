/** Reads how busy the CPUs are on which this process may run. Linux only. */

import { readOrEmpty } from './proc.js'

/** The cumulative use of a set of CPUs. */
export interface AllowedCpuUsage {
  readonly count: number
  /** Of all of them together. The resolution is 10 ms. */
  readonly busySeconds: number
}

/** Leaves out the CPUs that `taskset` or a cpuset has taken away. */
export function readAllowedCpuUsage(): AllowedCpuUsage {
  return parseAllowedCpuUsage(readOrEmpty('/proc/self/status'), readOrEmpty('/proc/stat'))
}

/** Takes the contents of /proc/self/status and /proc/stat. Pure. */
export function parseAllowedCpuUsage(status: string, stat: string): AllowedCpuUsage {
  const list = /^Cpus_allowed_list:\s+(\S+)/m.exec(status)?.[1]
  const ranges = list?.split(',').map((range) => range.split('-').map(Number)) ?? []
  const all = [...stat.matchAll(/^cpu(\d+) +(.*)/gm)].map(([, id, ticks = '']) => {
    const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, steal = 0] = ticks
      .split(' ')
      .map(Number)
    return { id: Number(id), busyTicks: user + nice + system + irq + softirq + steal }
  })
  const allowed = all.filter(({ id }) =>
    ranges.some(([first = 0, last = first]) => id >= first && id <= last),
  )
  // lxcfs lists only the CPUs of a container, but numbers them from 0.
  const cpus = allowed.length > 0 ? allowed : all
  return {
    count: Math.max(1, cpus.length),
    busySeconds: cpus.reduce((sum, { busyTicks }) => sum + busyTicks, 0) / 100,
  }
}
