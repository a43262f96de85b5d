/** Finds this process's cgroups and its CPU quota. Linux only. */

import { loadBuiltinModule } from '../../common/builtins.js'
import { readOrEmpty } from './proc.js'

/**
 * The directories of the cgroups (v1 or v2) that limit this process, from its own up to the root.
 * In a container the path may be the host's; then most of them do not exist, and the root is the
 * container's cgroup. `root` is a prefix for /proc and /sys.
 */
export function cgroupDirectories(controller: 'memory' | 'cpu' | 'pids', root = ''): string[] {
  const groups = readOrEmpty(`${root}/proc/self/cgroup`)
  const v1Match = new RegExp(`^\\d+:(?:[^:]*,)?${controller}(?:,[^:]*)?:(.*)$`, 'm').exec(groups)
  const path = v1Match?.[1] ?? /^0::(.*)$/m.exec(groups)?.[1]
  if (path === undefined) return []
  const cgroupRoot = `${root}/sys/fs/cgroup${v1Match === null ? '' : `/${controller}`}`
  const names = path.split('/').filter((name) => name !== '')
  return [...names.keys(), names.length]
    .reverse()
    .map((length) => [cgroupRoot, ...names.slice(0, length)].join('/'))
}

/** How many CPUs this process may use, including a cgroup quota, which Node.js 20 ignores. */
export function usableCpus(root = ''): number {
  return Math.ceil(cpuQuota(root))
}

/** Like `usableCpus`, but not rounded up: a quota may be half a CPU. */
export function cpuQuota(root = ''): number {
  const quotas = cgroupDirectories('cpu', root).map((folder) => {
    const [quota, period] = readOrEmpty(`${folder}/cpu.max`).split(' ')
    if (period !== undefined) return Number(quota) / Number(period)
    const v1Quota = Number(readOrEmpty(`${folder}/cpu.cfs_quota_us`))
    return v1Quota > 0 ? v1Quota / Number(readOrEmpty(`${folder}/cpu.cfs_period_us`)) : Number.NaN
  })
  return Math.min(
    loadBuiltinModule('os').availableParallelism(),
    ...quotas.filter((quota) => quota > 0),
  )
}
