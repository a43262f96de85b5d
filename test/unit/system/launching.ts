/** Runs the launcher without a server, for tests of what it gives a program. */

import { type SpawnSyncOptions, spawnSync } from 'node:child_process'
import type { UserIdentity } from '../../../src/system/processes/identity.js'
import {
  findLauncher,
  type LaunchSpec,
  launchArguments,
  launchEnvironment,
} from '../../../src/system/processes/launcher.js'

const defaultLaunch: LaunchSpec = {
  keptDescriptorCount: 3,
  umask: undefined,
  chdir: undefined,
  filesToRead: [],
  identity: undefined,
}

/** A user that exists on no system. */
export const unknownUser: UserIdentity = {
  uid: 12_345,
  gid: 23_456,
  groups: [23_456, 34_567],
  name: undefined,
  homeDirectory: '/',
  shell: undefined,
  differsFromParent: true,
}

export const launcher = findLauncher()
export const isLinux = process.platform === 'linux'
export const skipUnlessRoot = process.geteuid?.() === 0 ? false : 'needs root'

/** Runs a program through the launcher. `wrapper` is an optional command that runs the launcher. */
export function launch(
  overrides: Partial<LaunchSpec>,
  program: readonly string[],
  { by = [], ...options }: SpawnSyncOptions & { by?: readonly string[] } = {},
) {
  const [name = '', ...args] = program
  const [first = '', ...rest] = [
    ...by,
    launcher,
    ...launchArguments({ ...defaultLaunch, ...overrides }, name, args),
  ]
  const env = launchEnvironment(options.env ?? process.env)
  const result = spawnSync(first, rest, { ...options, env, encoding: 'utf8' })
  return { code: result.status, signal: result.signal, out: result.stdout, said: result.stderr }
}

/** Whether a command that some tests need is installed and succeeds here. */
export function canRun(...command: readonly string[]): boolean {
  const [program = '', ...args] = command
  return spawnSync(program, args).status === 0
}
