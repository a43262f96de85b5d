/** Spawns a worker through the real `cluster.fork()`, with everything that it needs to be a kid. */

import cluster, { type ClusterSettings, type Worker } from 'node:cluster'
import { findListeners } from '../../../../../kid/runtime/handler/listeners.js'
import {
  type KidSettings,
  kidSettingsEnvName,
  primaryPidEnvName,
} from '../../../../../protocol/kid-settings.js'
import { environmentNames as names } from '../../../../../protocol/limits.js'
import { bundleFd } from '../../../../../system/native-files.js'
import { forbidsInspector } from '../../../../../system/processes/inspector-signal.js'
import { kidFileOffsets } from '../../../../../system/processes/kid-files.js'
import {
  makeStdoutNonBlocking,
  spawnKeepingFlags,
} from '../../../../../system/processes/shared-flags.js'
import type { WorkerPlan } from '../protocol.js'

/** Saved before the app or a library can replace it. */
const { fork } = cluster

/** The descriptors of the primary that a worker gets, besides its pipes. */
export interface InheritedFds {
  /** Undefined if the primary has closed its listeners. */
  readonly listeners: readonly { readonly fd: number; readonly name: string }[] | undefined
  /** Unbound sockets that may become listeners, by their ids. */
  readonly spareSocketFds: Readonly<Record<string, number>>
  /** Descriptors of features, keyed by their names in the kid settings. */
  readonly featureFds: Readonly<Record<string, number>>
}

/** The `stdio` that Node.js would give a worker. Our descriptors follow it. */
export function workerStdio(): unknown[] {
  const { silent, stdio = silent ? 'pipe' : 'inherit' } = cluster.settings
  if (!Array.isArray(stdio)) return [stdio, stdio, stdio, 'ipc']
  return Array.from({ length: Math.max(3, stdio.length) }, (_, fd) => stdio[fd])
}

/** The primary's fd behind a worker's `fd`, if `stdio` gives it by name, number or stream. */
function findPrimaryFd(stdio: readonly unknown[], fd: number): unknown {
  const target = (stdio[fd] as { fd?: number } | null | undefined)?.fd ?? stdio[fd]
  return target === 'inherit' ? fd : target
}

/**
 * `pipes` are the worker's ends of the plan's pipes. `env` is the app's argument to `fork()`.
 * `inheritsStdout` is the primary's setting.
 */
export function spawnWorker(
  plan: WorkerPlan,
  pipes: readonly number[],
  inheritedFds: InheritedFds,
  env: object,
  inheritsStdout = false,
): Worker {
  const fdsToParent: readonly unknown[] = inheritsStdout ? [2] : [1, 2]
  const stdio = [...workerStdio(), ...pipes]
  const inheritFd = (fd: number) => stdio.push(fd) - 1
  const inheritAll = (fds: Readonly<Record<string, number>>) =>
    Object.fromEntries(Object.entries(fds).map(([name, fd]) => [name, inheritFd(fd)]))
  if (plan.programFd !== undefined && bundleFd !== undefined) {
    for (const offset of [kidFileOffsets.program, kidFileOffsets.addon, kidFileOffsets.launcher])
      inheritFd(bundleFd + offset)
  }
  const { listeners = [] } = inheritedFds
  const firstListenerFd = inheritedFds.listeners && stdio.length
  for (const { fd } of listeners) inheritFd(fd)

  const { execArgv = process.execArgv, inspectPort } = cluster.settings
  const plannedSettings: KidSettings = JSON.parse(plan.env[kidSettingsEnvName] as string)
  const settings: KidSettings = {
    ...plannedSettings,
    ...inheritAll(inheritedFds.featureFds),
    ...(plannedSettings.dynamicListeners && {
      dynamicListeners: {
        ...plannedSettings.dynamicListeners,
        unboundSocketFds: inheritAll(inheritedFds.spareSocketFds),
      },
    }),
    firstListenerFd,
    workerExecArgv: execArgv,
    redirectedFds: [1, 2].filter((fd) => !fdsToParent.includes(findPrimaryFd(stdio, fd))),
    inheritsStdout: inheritsStdout && findPrimaryFd(stdio, 1) === 1,
  }
  const isDebugged = inspectPort !== undefined || execArgv.some((arg) => /^--inspect/.test(arg))
  const inspectorFlags = isDebugged || forbidsInspector(execArgv) ? [] : plan.inspectorFlags
  const overrides = {
    stdio,
    execArgv: [...execArgv, ...inspectorFlags, ...plan.preloadFlags],
    // Otherwise Node.js would give each worker a fixed port.
    ...(inspectorFlags.length > 0 && { inspectPort: 0 }),
  }
  const variables = {
    ...env,
    ...plan.env,
    [names.listenFds]: String(listeners.length),
    [names.listenFdNames]: listeners.map(({ name }) => name.replaceAll(':', ';')).join(':'),
    [kidSettingsEnvName]: JSON.stringify(settings),
    [primaryPidEnvName]: String(process.pid),
  }
  const worker = spawnKeepingFlags({ ...cluster.settings, stdio }, (extra) =>
    forkWithSettings({ ...overrides, ...extra }, variables),
  )
  if (inheritsStdout) makeStdoutNonBlocking()
  return worker
}

/**
 * When a primary's inspector opens, node:cluster opens those of all workers too. The parent opens
 * it for profiles, and nothing would close the workers' inspectors again.
 */
function keepInspectorsClosed(): void {
  const emitter: NodeJS.EventEmitter = process
  for (const listener of findListeners(emitter, 'internalMessage')) {
    if (!String(listener).includes('NODE_DEBUG_ENABLED')) continue
    emitter.off('internalMessage', listener as () => void)
  }
}

/** Forks with temporary `cluster.settings`, which the app never sees. */
function forkWithSettings(overrides: ClusterSettings, env: object): Worker {
  const originalSettings = { execArgv: process.execArgv, ...cluster.settings }
  Reflect.set(cluster, 'settings', { ...originalSettings, ...overrides })
  try {
    return fork.call(cluster, env)
  } finally {
    keepInspectorsClosed()
    // Node.js has copied the settings and will pass the copy to the `setup` event, so restore that.
    for (const name of Object.keys(overrides)) {
      if (name in originalSettings)
        Reflect.set(cluster.settings, name, Reflect.get(originalSettings, name))
      else Reflect.deleteProperty(cluster.settings, name)
    }
  }
}
