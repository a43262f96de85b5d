/** Finds out where a server's log ends up, also if it goes to a standard stream. */

import { tryStat } from '../../common/directory.js'
import { listOrEmpty, readFdTarget } from '../../system/processes/proc.js'
import { readCgroups, readInitialVariable } from '../../system/processes/process-info.js'

export interface SystemdUnit {
  /** The name, with its suffix. */
  readonly unit: string
  readonly isUserUnit: boolean
}

export type LogDestination =
  | { readonly kind: 'file'; readonly path: string }
  | ({ readonly kind: 'journal' } & SystemdUnit)
  /** A terminal, a pipe or a device. `target` is its link in /proc; empty if unknown. */
  | { readonly kind: 'stream'; readonly fd: 1 | 2; readonly target: string }

/** `logFile` is the value of that option in the running process `pid`. */
export function findLogDestination(pid: number, logFile: string | undefined): LogDestination {
  if (logFile !== undefined && logFile !== '-') return { kind: 'file', path: logFile }
  const fd = logFile === '-' ? 1 : 2
  const target = readFdTarget(pid, fd) ?? ''
  if (target.startsWith('/') && tryStat(target)?.isFile()) return { kind: 'file', path: target }
  // systemd puts the device and inode of the journal's socket into this variable.
  const [, inode] = readInitialVariable(pid, 'JOURNAL_STREAM')?.split(':') ?? []
  const isJournal = target === `socket:[${inode}]`
  const unit = isJournal ? parseUnit(readCgroups(pid)) : undefined
  return unit ? { kind: 'journal', ...unit } : { kind: 'stream', fd, target }
}

/** The command that prints a unit's journal. `unit` includes its suffix. */
export function createJournalCommand(unit: string, isUserUnit: boolean): string {
  if (!isUserUnit) return `journalctl -u ${unit}`
  // journald gives users their own files only if it stores them on disk, and never gives root one.
  const hasOwnJournal = listOrEmpty('/var/log/journal').some((machine) =>
    tryStat(`/var/log/journal/${machine}/user-${process.geteuid?.()}.journal`),
  )
  return hasOwnJournal
    ? `journalctl --user -u ${unit}`
    : `sudo journalctl _SYSTEMD_USER_UNIT=${unit}`
}

/** Finds the innermost systemd unit in the text of /proc/PID/cgroup. */
export function parseUnit(cgroups: string): SystemdUnit | undefined {
  // With both cgroup versions mounted, systemd may use either hierarchy.
  const [, path = ''] = /^\d+:(?:name=systemd)?:(.*\.(?:service|scope).*)$/m.exec(cgroups) ?? []
  const units = path.split('/').filter((name) => /\.(service|scope)$/.test(name))
  const unit = units.pop()
  if (unit === undefined) return undefined
  return { unit, isUserUnit: units.some((name) => name.startsWith('user@')) }
}
