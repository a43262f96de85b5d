/** Finds the systemd unit that runs a server, so that `start NAME` does not bypass it later. */

import { spawnSync } from 'node:child_process'
import { readCgroups, readInitialVariable } from '../../system/processes/process-info.js'
import { findLogDestination, parseUnit, type SystemdUnit } from './log-destination.js'

const systemctlTimeoutMs = 5_000

/**
 * The service that has started `pid` as its own program. The cgroup alone is not enough, because
 * the commands of cron or of a terminal are in a service too.
 */
export function findOwningUnit(pid: number): SystemdUnit | undefined {
  const mainPid = readInitialVariable(pid, 'SYSTEMD_EXEC_PID')
  // The variable is missing after an upgrade, and before systemd 248.
  const isMainProcess =
    mainPid === undefined ? !!readInitialVariable(pid, 'NOTIFY_SOCKET') : mainPid === `${pid}`
  if (!isMainProcess && findLogDestination(pid, undefined).kind !== 'journal') return undefined
  const found = parseUnit(readCgroups(pid))
  return found?.unit.endsWith('.service') ? found : undefined
}

/** False if systemd cannot be asked. */
export function isUnitRemoved({ unit, isUserUnit }: SystemdUnit): boolean {
  const args = ['show', '--value', '--property=LoadState', '--', unit]
  const { status, stdout } = spawnSync('systemctl', isUserUnit ? ['--user', ...args] : args, {
    encoding: 'utf8',
    timeout: systemctlTimeoutMs,
  })
  return status === 0 && stdout.trim() === 'not-found'
}

/** The command with which the current user starts a unit. */
export function createStartCommand({ unit, isUserUnit }: SystemdUnit): string {
  if (isUserUnit) return `systemctl --user start ${unit}`
  return `${process.geteuid?.() === 0 ? '' : 'sudo '}systemctl start ${unit}`
}
