/** Finds the systemd unit that runs a server, so that `start NAME` does not bypass it later. */

import { spawnSync } from 'node:child_process'
import { isSameFile } from '../../common/directory.js'
import { readCgroups, readInitialVariable } from '../../system/processes/process-info.js'
import { findLogDestination, parseUnit, type SystemdUnit } from './log-destination.js'

const systemctlTimeoutMs = 5_000

export interface OwningUnit extends SystemdUnit {
  /** False below a wrapper such as npm, but also below a CI runner. Absent up to 0.5.0. */
  readonly isMainProcess?: boolean
}

/**
 * The service whose main process is `pid`, or to whose journal it logs. The cgroup alone is not
 * enough, because the commands of cron or of a terminal are in a service too.
 */
export function findOwningUnit(pid: number): OwningUnit | undefined {
  const mainPid = readInitialVariable(pid, 'SYSTEMD_EXEC_PID')
  // The variable is missing after an upgrade, and before systemd 248.
  const isMainProcess =
    mainPid === undefined ? !!readInitialVariable(pid, 'NOTIFY_SOCKET') : mainPid === `${pid}`
  if (!isMainProcess && findLogDestination(pid, undefined).kind !== 'journal') return undefined
  const found = parseUnit(readCgroups(pid))
  return found?.unit.endsWith('.service') ? { ...found, isMainProcess } : undefined
}

/** False if systemd cannot be asked. */
export function isUnitRemoved(unit: SystemdUnit): boolean {
  return showUnit(unit, '--value', '--property=LoadState') === 'not-found'
}

/** Whether starting the unit would start the server that it once ran in one of `directories`. */
export function doesUnitRunServer(unit: OwningUnit, directories: readonly string[]): boolean {
  if (isUnitRemoved(unit)) return false
  if (unit.isMainProcess) return true
  const definition = showUnit(unit, '--property=ExecStart,WorkingDirectory')
  if (!definition.includes('ExecStart=')) return unit.isMainProcess ?? true
  // "!" marks a directory that may be missing, such as the default of a user's unit.
  const [, workingDirectory] = /^WorkingDirectory=!?(\/.*)$/m.exec(definition) ?? []
  const namesDirectory = (path: string) =>
    ['/', ' '].some((end) => definition.includes(`${path}${end}`)) ||
    (workingDirectory !== undefined && isSameFile(workingDirectory, path))
  return /[/ =]preforkd[/ ]/.test(definition) || directories.some(namesDirectory)
}

/** Empty if systemd cannot be asked. */
function showUnit({ unit, isUserUnit }: SystemdUnit, ...flags: string[]): string {
  const args = ['show', ...flags, '--', unit]
  const { status, stdout } = spawnSync('systemctl', isUserUnit ? ['--user', ...args] : args, {
    encoding: 'utf8',
    timeout: systemctlTimeoutMs,
  })
  return status === 0 ? stdout.trim() : ''
}

/** The command with which the current user starts a unit. */
export function createStartCommand({ unit, isUserUnit }: SystemdUnit): string {
  if (isUserUnit) return `systemctl --user start ${unit}`
  return `${process.geteuid?.() === 0 ? '' : 'sudo '}systemctl start ${unit}`
}
