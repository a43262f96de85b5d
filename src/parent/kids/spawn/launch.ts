/** Spawns a kid through the native launcher, which then executes the kid's program. */

import { replacedWorkingDirectory } from '../../../common/directory.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import { close } from '../../../system/descriptors.js'
import { identityOf } from '../../../system/processes/identity.js'
import { kidFileOffsets } from '../../../system/processes/kid-files.js'
import {
  findLauncher,
  launchArguments,
  launchEnvironment,
} from '../../../system/processes/launcher.js'
import { fdPath } from '../../../system/processes/proc.js'
import { startProcess } from '../../../system/processes/start-process.js'
import { needsEntryStub, openEntryStub } from './entry-stub.js'
import { buildKidEnvironment } from './environment.js'
import { buildKidCommand } from './kid-command.js'
import type { KidResource, ParentToKidFd } from './kid-resource.js'
import type { KidSpec } from './kid-spec.js'
import { type ProcessEvents, SpawnedProcess } from './spawned-process.js'

/**
 * The kid's fds are: /dev/null as 0; the output pipes as 1 and 2; the listeners from 3 on; the
 * command and status pipes, if it takes commands; the fds that features add; and last the files
 * that it is started from, which it closes after loading. It inherits no others.
 *
 * Throws UsageError or SystemError if the user or the launcher does not exist. If the launcher
 * fails or the program is not found, the kid writes a message to stderr and exits with 126 or 127.
 */
export function launchKid(
  spec: KidSpec,
  outputFds: readonly number[],
  resources: readonly KidResource[],
  on: ProcessEvents,
): SpawnedProcess {
  const { options, listeners, files, release } = spec
  const descriptors = [
    'ignore' as const,
    resources.find(({ stdoutFd }) => stdoutFd !== undefined)?.stdoutFd ?? outputFds[0],
    outputFds[1],
    ...listeners.map(({ fd, successor }) => successor?.fd ?? fd),
    ...resources.flatMap(({ fds = {}, unnamedFds = [] }) => [...Object.values(fds), ...unnamedFds]),
  ]
  const toKidFd: ParentToKidFd = (fd) => descriptors.indexOf(fd)
  const identity = identityOf(options)
  const env = buildKidEnvironment(spec, resources, toKidFd, identity)
  const stubFd = needsEntryStub(spec, env.NODE_OPTIONS)
    ? openEntryStub(descriptors.length)
    : undefined
  if (stubFd !== undefined) descriptors.push(stubFd)
  try {
    const hasOpenFiles = files.length > 0
    const firstFileFd = descriptors.length
    const { program, args, filesToRead } = buildKidCommand(
      spec,
      resources.flatMap(({ nodeFlags = [] }) => nodeFlags),
      hasOpenFiles ? firstFileFd : undefined,
      stubFd === undefined ? undefined : toKidFd(stubFd),
    )
    const launcher = hasOpenFiles ? fdPath(firstFileFd + kidFileOffsets.launcher) : findLauncher()
    const isExecutableOpen = hasOpenFiles && usesBuiltinKid(options.serves)
    const launch = {
      keptDescriptorCount: isExecutableOpen ? firstFileFd + kidFileOffsets.node : firstFileFd,
      isExecutableOpen,
      umask: options.umask,
      chdir: release.chdir,
      filesToRead,
      identity,
      seccomp: options.seccomp === 'on',
    }
    const child = startProcess(launcher, launchArguments(launch, program, args), {
      env: launchEnvironment(env),
      // A kid loads its code by path, so it must get the files at that path too.
      cwd: release.cwd ?? replacedWorkingDirectory(),
      stdio: [...descriptors, ...files],
      // Give the kid its own session, so that it has no terminal to read, write or inject input into,
      // and gets no keyboard signals.
      detached: true,
    })
    return new SpawnedProcess(child, on)
  } finally {
    if (stubFd !== undefined) close(stubFd)
  }
}
