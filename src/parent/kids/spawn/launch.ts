/** Starts a kid: the launcher starts its program. Used once for each kid. */

import { isOwn } from '../../../options/serves.js'
import { identityOf } from '../../../system/processes/identity.js'
import { pathOfDescriptor, places } from '../../../system/processes/kid-files.js'
import {
  findLauncher,
  launchArguments,
  launchEnvironment,
} from '../../../system/processes/launcher.js'
import { startProcess } from '../../../system/processes/start-process.js'
import { environmentOf } from './environment.js'
import type { InKid, KidPart } from './kid-part.js'
import { programOf } from './program.js'
import { type ProcessEvents, SpawnedProcess } from './spawned-process.js'
import type { WantedKid } from './wanted-kid.js'

/**
 * The kid's descriptors: /dev/null as 0; pipes as 1 and 2, from which its output is read; the listeners from 3 on; then the
 * command pipe and the status pipe, if it takes commands, and what features add. Behind them are the files that it is started
 * from, which it closes when it has loaded them. It gets no others.
 *
 * Throws UsageError or SystemError if there is no such user or no launcher. If the launcher fails, or if there is no such
 * program, the kid writes a sentence to standard error and ends with 126 or 127.
 */
export function launchKid(
  wanted: WantedKid,
  outputFds: readonly number[],
  parts: readonly KidPart[],
  on: ProcessEvents,
): SpawnedProcess {
  const { options, listeners, files, release } = wanted
  const descriptors = [
    ...['ignore' as const, ...outputFds],
    ...listeners.map(({ fd, successor }) => successor?.fd ?? fd),
    ...parts.flatMap(({ fds = {}, spareFds = [] }) => [...Object.values(fds), ...spareFds]),
  ]
  const inKid: InKid = (fd) => descriptors.indexOf(fd)
  const identity = identityOf(options)
  const isHeld = files.length > 0
  const first = descriptors.length
  const { program, args, reads } = programOf(
    wanted,
    parts.flatMap(({ flags = [] }) => flags),
    isHeld ? first : undefined,
  )
  const launcher = isHeld ? pathOfDescriptor(first + places.launcher) : findLauncher()
  const isOpen = isHeld && isOwn(options.serves)
  const launch = {
    descriptors: isOpen ? first + places.node : first,
    isOpen,
    umask: options.umask,
    chdir: release.chdir,
    reads,
    identity,
    seccomp: options.seccomp === 'on',
  }
  const child = startProcess(launcher, launchArguments(launch, program, args), {
    env: launchEnvironment(environmentOf(wanted, parts, inKid, identity)),
    cwd: release.cwd,
    stdio: [...descriptors, ...files],
    // A session of its own: the kid has no terminal to read, write or type into, and no key pressed there reaches it.
    detached: true,
  })
  return new SpawnedProcess(child, on)
}
