/** Has the real `cluster.fork()` start a process that is also a kid. */

import cluster, { type ClusterSettings, type Worker } from 'node:cluster'
import {
  type KidSettings,
  kidSettingsEnvName,
  primaryPidName,
} from '../../../../protocol/kid-settings.js'
import { environmentNames as names } from '../../../../protocol/limits.js'
import { programFd } from '../../../../system/native-files.js'
import { kidFileOffsets } from '../../../../system/processes/kid-files.js'
import type { WorkerPlan } from '../protocol.js'

/** Taken before the program or a library can replace it. */
const { fork } = cluster

/** The descriptors of the primary that a worker gets, besides its pipes. */
export interface InheritedFds {
  /** undefined if the primary has closed them. */
  readonly listeners: readonly { readonly fd: number; readonly name: string }[] | undefined
  /** Unbound sockets that may become listeners, by their ids. */
  readonly spares: Readonly<Record<string, number>>
  /** By their names in the settings. */
  readonly shared: Readonly<Record<string, number>>
}

/** The `stdio` that Node.js would give a worker. Our descriptors follow it. */
export function stdioOfWorker(): unknown[] {
  const { silent, stdio = silent ? 'pipe' : 'inherit' } = cluster.settings
  if (!Array.isArray(stdio)) return [stdio, stdio, stdio, 'ipc']
  return Array.from({ length: Math.max(3, stdio.length) }, (_, fd) => stdio[fd])
}

/** `pipes` are our ends of those in the plan. `env` is what the program has passed to `fork()`. */
export function spawnWorker(
  plan: WorkerPlan,
  pipes: readonly number[],
  inherited: InheritedFds,
  env: object,
): Worker {
  const stdio = [...stdioOfWorker(), ...pipes]
  const inherit = (fd: number) => stdio.push(fd) - 1
  const inheritAll = (fds: Readonly<Record<string, number>>) =>
    Object.fromEntries(Object.entries(fds).map(([name, fd]) => [name, inherit(fd)]))
  if (plan.programFd !== undefined && programFd !== undefined) {
    for (const offset of [kidFileOffsets.program, kidFileOffsets.addon, kidFileOffsets.launcher])
      inherit(programFd + offset)
  }
  const { listeners = [] } = inherited
  const firstListenerFd = inherited.listeners && stdio.length
  for (const { fd } of listeners) inherit(fd)

  const { execArgv = process.execArgv, inspectPort } = cluster.settings
  const planned: KidSettings = JSON.parse(plan.env[kidSettingsEnvName] as string)
  const settings: KidSettings = {
    ...planned,
    ...inheritAll(inherited.shared),
    ...(planned.places && { places: { ...planned.places, spares: inheritAll(inherited.spares) } }),
    firstListenerFd,
    workerExecArgv: execArgv,
  }
  const isDebugged = inspectPort !== undefined || execArgv.some((arg) => /^--inspect/.test(arg))
  const inspectorFlags = isDebugged ? [] : plan.inspectorFlags
  const overrides = {
    stdio,
    execArgv: [...execArgv, ...inspectorFlags, ...plan.preloadFlags],
    // Otherwise Node.js would give each worker a fixed port.
    ...(inspectorFlags.length > 0 && { inspectPort: 0 }),
  }
  return forkWith(overrides, {
    ...env,
    ...plan.env,
    [names.listenFds]: String(listeners.length),
    [names.listenFdNames]: listeners.map(({ name }) => name.replaceAll(':', ';')).join(':'),
    [kidSettingsEnvName]: JSON.stringify(settings),
    [primaryPidName]: String(process.pid),
  })
}

/**
 * When the inspector of a primary opens, node:cluster opens those of all workers. The parent opens
 * it to take a stack, and nobody would close theirs.
 */
function keepInspectorsClosed(): void {
  const emitter: NodeJS.EventEmitter = process
  for (const listener of emitter.listeners('internalMessage')) {
    if (!String(listener).includes('NODE_DEBUG_ENABLED')) continue
    emitter.off('internalMessage', listener as () => void)
  }
}

/** Forks with other settings, which the program never sees. */
function forkWith(overrides: ClusterSettings, env: object): Worker {
  const given = { execArgv: process.execArgv, ...cluster.settings }
  Reflect.set(cluster, 'settings', { ...given, ...overrides })
  try {
    return fork.call(cluster, env)
  } finally {
    keepInspectorsClosed()
    // Node.js has made a copy with its defaults, and will pass that to the event `setup`.
    for (const name of Object.keys(overrides)) {
      if (name in given) Reflect.set(cluster.settings, name, Reflect.get(given, name))
      else Reflect.deleteProperty(cluster.settings, name)
    }
  }
}
