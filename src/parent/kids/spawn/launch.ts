/** Spawns a kid through the native launcher, which then executes the kid's program. */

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
 * The kid's fds are: /dev/null as 0; the output pipes as 1 and 2; the listeners from 3 on; the
 * command and status pipes, if it takes commands; the fds that features add; and last the files
 * that it is started from, which it closes after loading. It inherits no others.
 *
 * Throws UsageError or SystemError if the user or the launcher does not exist. If the launcher
 * fails or the program is not found, the kid writes a message to stderr and exits with 126 or 127.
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
    // Give the kid its own session, so that it has no terminal to read, write or inject input into,
    // and gets no keyboard signals.
    detached: true,
  })
  return new SpawnedProcess(child, on)
}
