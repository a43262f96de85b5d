/** `preforkd startup --install`: writes the unit where systemd looks for it, and enables it. */

import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import { exitCodes, PreforkdError, UsageError } from '../../common/errors.js'
import { renderDirectoryLine, renderUnit, type SystemdUnitPlan, unitHeader } from './unit.js'

/** systemctl is missing or has failed. */
class SystemctlError extends PreforkdError {
  readonly exitCode = exitCodes.failed
}

/** Does not start the unit, because the server may be running. Returns the unit's path. */
export function installUnit(plan: SystemdUnitPlan): string {
  const text = renderUnit(plan)
  const isUserUnit = plan.user === undefined
  const path = join(findUnitDirectory(isUserUnit), `${plan.name}.service`)
  assertReplaceable(path, plan.directory)
  // Fail before anything is written if systemd cannot be reached.
  runSystemctl(isUserUnit, ['show', '--property=Version'])
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
  runSystemctl(isUserUnit, ['daemon-reload'])
  runSystemctl(isUserUnit, ['enable', `${plan.name}.service`])
  return path
}

/** Whether systemd runs this user's units from boot on, and not only during a login. */
export function hasSystemdLinger(user: string): boolean {
  return existsSync(join('/var/lib/systemd/linger', user))
}

function findUnitDirectory(isUserUnit: boolean): string {
  if (!isUserUnit) return '/etc/systemd/system'
  const { XDG_CONFIG_HOME = '' } = process.env
  const base = isAbsolute(XDG_CONFIG_HOME) ? XDG_CONFIG_HOME : join(homedir(), '.config')
  return join(base, 'systemd/user')
}

function assertReplaceable(path: string, directory: string): void {
  if (!existsSync(path)) return
  const lines = readFileSync(path, 'utf8').split(/\r?\n/)
  if (lines[0] === unitHeader && lines.includes(renderDirectoryLine(directory))) return
  throw new UsageError(
    `${path} exists, and is not preforkd's unit for this directory: remove it, or choose another name with --unit`,
  )
}

function runSystemctl(isUserUnit: boolean, args: readonly string[]): void {
  const words = isUserUnit ? ['--user', ...args] : args
  // `su` and `sudo -u` do not set the variable through which systemctl finds a user's systemd.
  const env = { XDG_RUNTIME_DIR: `/run/user/${process.geteuid?.()}`, ...process.env }
  const { error, status, stderr } = spawnSync('systemctl', words, { env, encoding: 'utf8' })
  if (error !== undefined) {
    const { code } = error as NodeJS.ErrnoException
    throw new SystemctlError(`--install requires systemd, but systemctl cannot be run (${code})`)
  }
  if (status === 0) return
  const hint =
    isUserUnit && args[0] === 'show'
      ? ": log in as this user, or start the user's systemd with sudo loginctl enable-linger $USER"
      : ''
  throw new SystemctlError(`systemctl ${words.join(' ')} failed${hint}`, { cause: stderr.trim() })
}
