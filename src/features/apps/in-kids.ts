/**
 * Sets up a kid for a program that calls `listen()` itself. Node.js runs the program after all
 * features are attached.
 */

import { KidError } from '../../common/errors.js'
import { mayBePrimary } from '../../compat/kid/older-parent.js'
import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { kidOfProgram } from '../../kid/runtime/handler/shared-symbols.js'
import type { Inheritance } from '../../kid/runtime/loop/inheritance.js'
import { addressOfDescriptor } from '../../system/sockets/socket-name.js'
import { channelOf } from '../messages/in-kids.js'
import { type MemberRole, memberEnvName } from './cluster.js'
import type { ClusterRole } from './kid/cluster.js'
import { DynamicListeners } from './kid/dynamic-listeners.js'
import { type ListenerClaims, noClaims, StaticListeners } from './kid/listener-claims.js'
import { App } from './kid/serve.js'
import { reportStartupFailures } from './kid/startup-failure.js'
import { checkProgramFile } from './program-file.js'

export function attach(kid: KidProcess): KidFeature {
  const { inheritance } = kid
  const { argv, env, execArgv } = process
  const [, program = ''] = argv
  const flags = [...execArgv, ...(env.NODE_OPTIONS ?? '').split(/\s+/)]
  // A worker that cannot run fails as under `node`, so that its primary sees the failure.
  const isWorker = inheritance.settings.primaryPid !== undefined
  const problem = isWorker ? undefined : checkProgramFile(program, flags)
  if (problem !== undefined) throw new KidError(problem)
  kid.runsProgram = true
  // A program whose event loop empties before it listens has failed. The command pipe would hide
  // that by keeping the loop alive.
  kid.loop.commands.unref()
  // A scheduled job has no startup: whatever ends it is the result of its run.
  const hasStartup = !isWorker && inheritance.settings.schedule === undefined
  const stopReportingFailures = hasStartup ? reportStartupFailures(program) : () => {}
  const { listeners } = inheritance
  // `DynamicListeners` empties the list.
  const inheritedListeners = [...listeners]
  const claims = createListenerClaims(inheritance)
  const channel = channelOf(kid)
  const role = isWorker ? { id: 0, isPrimary: false, channel } : takeRole(env, inheritance, channel)
  const app = new App(kid, claims, role, inheritedListeners)
  // The program starts running after this function returns.
  Object.defineProperty(process, kidOfProgram, { value: Promise.resolve(kid.handle) })
  return {
    serve: async () => {
      const serving = await app.waitUntilListening()
      stopReportingFailures()
      return serving
    },
  }
}

function createListenerClaims({ listeners, settings }: Inheritance): ListenerClaims {
  if (settings.primaryPid !== undefined && settings.firstListenerFd === undefined) return noClaims
  return settings.places === undefined
    ? new StaticListeners(
        listeners.map(({ number, fd }) => ({ number, ...addressOfDescriptor(fd) })),
      )
    : new DynamicListeners(settings.places, listeners)
}

/**
 * Reads and removes the cluster role that the parent put in the environment. Older parents set
 * none, so the id falls back to the index.
 */
function takeRole(
  env: NodeJS.ProcessEnv,
  { index, settings }: Inheritance,
  channel: ClusterRole['channel'],
): ClusterRole {
  const text = env[memberEnvName]
  delete env[memberEnvName]
  if (text === undefined) return { id: index + 1, isPrimary: false }
  const { id, isPrimary } = JSON.parse(text) as MemberRole
  return { id, isPrimary: isPrimary && mayBePrimary(settings), channel }
}
