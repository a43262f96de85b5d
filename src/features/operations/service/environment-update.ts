/** Merges a caller's variables into this process's environment, for `restart --update-env`. */

import { pinVariables } from '../../../parent/kids/spawn/environment.js'

export type Variables = Readonly<Record<string, string>>

/** A command such as `npm start`, whose variables apply on top of the caller's. */
export interface CommandVariables {
  /** What remains of `updates` once the command has set its own variables. */
  restrictUpdate(updates: Variables): Variables
  /** Returns a warning, without values, if the command assigns variables of `updates`. */
  checkUpdate(updates: Variables, change: 'reload' | 'upgrade'): string[]
}

/**
 * Variables that configure preforkd, or that describe the calling process: its sockets, its service
 * manager, its IPC channel and its working directory.
 */
const excludedVariablePattern =
  /^(PREFORKD_|LISTEN_(FD|PID)|NODE_CHANNEL_|(WATCHDOG_(USEC|PID)|NOTIFY_SOCKET|SYSTEMD_EXEC_PID|NODE_UNIQUE_ID|PWD)$)/

/** One record is enough, because a process has one environment. */
let updates: { readonly requested: Variables; readonly applied: Variables } = {
  requested: {},
  applied: {},
}

/** The variables that an update may change. */
export function updatableVariables(variables: Variables): Variables {
  return Object.fromEntries(
    Object.entries(variables).filter(([name]) => !excludedVariablePattern.test(name)),
  )
}

/** All updates so far. They count as if the process had been started with them. */
export function updatedVariables(): Variables {
  return updates.applied
}

/** The names of the updates in effect that `env`, an earlier copy of the environment, lacks. */
export function listUpdatesSince(env: Readonly<NodeJS.ProcessEnv>): string[] {
  return Object.entries(updates.applied)
    .filter(([name, value]) => process.env[name] === value && env[name] !== value)
    .map(([name]) => name)
}

/** The same as the callers sent them, for a process that adds the command's variables anew. */
export function requestedVariables(): Variables {
  return updates.requested
}

/**
 * Sets the variables in `process.env` and in `startEnv`, its copy from startup. Kids of existing
 * generations keep the old values. Returns a function that undoes the update.
 */
export function updateEnvironment(
  variables: Variables,
  startEnv: NodeJS.ProcessEnv,
  command?: CommandVariables,
): () => void {
  const requested = updatableVariables(variables)
  const accepted = command?.restrictUpdate(requested) ?? requested
  const names = Object.keys(accepted)
  const previousUpdates = updates
  const snapshots = [process.env, startEnv].map((env) => ({ env, before: { ...env } }))
  pinVariables(names.filter((name) => process.env[name] !== accepted[name]))
  for (const { env } of snapshots) Object.assign(env, accepted)
  updates = {
    requested: { ...updates.requested, ...requested },
    applied: { ...updates.applied, ...accepted },
  }
  return () => {
    updates = previousUpdates
    for (const { env, before } of snapshots) {
      for (const name of names) {
        if (before[name] === undefined) delete env[name]
        else env[name] = before[name]
      }
    }
  }
}
