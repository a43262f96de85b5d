/**
 * Sets up a kid for a program that calls `listen()` itself. Node.js runs the program after all
 * features are attached.
 */

import { KidError } from '../../errors.js'
import { kidOfProgram } from '../../kid/kernel/handler/shared-names.js'
import type { Inheritance } from '../../kid/kernel/loop/inheritance.js'
import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { placeOfDescriptor } from '../../system/sockets/socket-name.js'
import { channel } from '../messages/in-kids.js'
import { type MemberRole, memberName } from './cluster.js'
import type { Role } from './kid/cluster.js'
import { complainOf } from './kid/failure.js'
import { OwnPlaces } from './kid/own-places.js'
import { type Claims, KidClaims, noClaims } from './kid/places.js'
import { App } from './kid/serve.js'
import { whyNoProgram } from './program-file.js'

export function attach(kid: OwnKid): KidFeature {
  const { inheritance } = kid
  const { argv, env, execArgv } = process
  const [, program = ''] = argv
  const flags = [...execArgv, ...(env.NODE_OPTIONS ?? '').split(/\s+/)]
  // If a worker cannot run, it fails as under `node`, where its primary sees that.
  const isWorker = inheritance.settings.primaryPid !== undefined
  const missing = isWorker ? undefined : whyNoProgram(program, flags)
  if (missing !== undefined) throw new KidError(missing)
  kid.runsProgram = true
  // A program whose event loop empties before it listens has failed. The command pipe would hide
  // that by keeping the loop alive.
  kid.loop.commands.unref()
  const started = isWorker ? () => {} : complainOf(program)
  const { listeners } = inheritance
  // `OwnPlaces` empties the list.
  const inherited = [...listeners]
  const claims = claimsOf(inheritance)
  const role = isWorker ? { id: 0, isPrimary: false, channel } : takeRole(env, inheritance)
  const app = new App(kid, claims, role, inherited)
  // The program starts running after this function returns.
  Object.defineProperty(process, kidOfProgram, { value: Promise.resolve(kid.handle) })
  return {
    serve: async () => {
      const serving = await app.listens()
      started()
      return serving
    },
  }
}

function claimsOf({ listeners, settings }: Inheritance): Claims {
  if (settings.primaryPid !== undefined && settings.firstListenerFd === undefined) return noClaims
  return settings.places === undefined
    ? new KidClaims(listeners.map(({ number, fd }) => ({ number, ...placeOfDescriptor(fd) })))
    : new OwnPlaces(settings.places, listeners)
}

/**
 * Reads and removes the cluster role that the parent put in the environment. Older parents set
 * none, so the id falls back to the index.
 */
function takeRole(env: NodeJS.ProcessEnv, { index, settings }: Inheritance): Role {
  const text = env[memberName]
  delete env[memberName]
  if (text === undefined) return { id: index + 1, isPrimary: false }
  const { id, isPrimary } = JSON.parse(text) as MemberRole
  // Under a parent of an earlier release, a program must not take the branch that forks.
  return { id, isPrimary: isPrimary && settings.unitPipes !== undefined, channel }
}
