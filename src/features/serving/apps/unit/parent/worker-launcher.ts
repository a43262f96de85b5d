/**
 * Replaces the spawn for a worker: opens its pipes, and gives the primary a plan for starting it.
 */

import { firstLineOfError } from '../../../../../common/errors.js'
import type { KidOutput } from '../../../../../parent/kids/kid-output.js'
import type { KidLauncher, LaunchEvents } from '../../../../../parent/kids/kid-process.js'
import { kidVariables } from '../../../../../parent/kids/spawn/environment.js'
import { preloadFlags } from '../../../../../parent/kids/spawn/kid-command.js'
import type { KidResource, ParentToKidFd } from '../../../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../../../parent/kids/spawn/kid-spec.js'
import type { OpenPipe } from '../../../../../parent/kids/spawn/pipes.js'
import {
  close,
  isNonBlocking,
  openUnixSocket,
  setNonBlocking,
} from '../../../../../system/descriptors.js'
import { socketNameOf, socketPathOf, type UnitReply, type UnitRequest } from '../protocol.js'
import { connectToFile, connectToName } from '../system/worker-sockets.js'
import { WorkerProcess } from './worker-process.js'

export class WorkerLauncher implements KidLauncher {
  /** The primary's output. A worker inherits it, unless the app redirects its stdio. */
  readonly output: KidOutput
  /** Both are set once the worker is launched. */
  process: WorkerProcess | undefined
  reply: UnitReply = { error: 'the parent has no descriptors left' }
  readonly #request: Extract<UnitRequest, { type: 'fork' }>
  readonly #primaryPid: number
  /** Placeholders for the worker's ends of its pipes, which only the primary holds. */
  readonly #placeholderFds: number[] = []
  /** For each pipe, whether it is connected through the socket file. */
  readonly #usesSocketFileByPipe: boolean[] = []

  constructor(request: Extract<UnitRequest, { type: 'fork' }>, pid: number, output: KidOutput) {
    this.#request = request
    this.#primaryPid = pid
    this.output = output
  }

  readonly open: OpenPipe = (ours) => {
    const placeholder = openUnixSocket()
    try {
      // Blocking, like a pipe, unless a feature changes that.
      setNonBlocking(placeholder, false)
      const { socket } = this.#request
      const fileConnection = connectToFile(socketPathOf(socket), this.#primaryPid)
      const fd = fileConnection ?? connectToName(socketNameOf(socket), this.#primaryPid)
      this.#usesSocketFileByPipe.push(fileConnection !== undefined)
      this.#placeholderFds.push(placeholder)
      return ours === 'readFd'
        ? { readFd: fd, writeFd: placeholder }
        : { readFd: placeholder, writeFd: fd }
    } catch (error) {
      close(placeholder)
      this.reply = { error: firstLineOfError(error) }
      throw error
    }
  }

  launch(spec: KidSpec, resources: readonly KidResource[], on: LaunchEvents): WorkerProcess {
    const { firstFd } = this.#request
    const toKidFd: ParentToKidFd = (fd) => firstFd + this.#placeholderFds.indexOf(fd)
    const programFd = spec.files.length > 0 ? firstFd + this.#placeholderFds.length : undefined
    const env = Object.assign({}, ...resources.map((part) => part.env?.(toKidFd)))
    const plan = {
      kid: spec.identifiers.number,
      env: { ...env, ...kidVariables(spec, resources, toKidFd) },
      inspectorFlags: resources.flatMap(({ nodeFlags = [] }) => nodeFlags),
      preloadFlags: preloadFlags(programFd),
      pipes: this.#placeholderFds.map((fd, i) => ({
        fd: toKidFd(fd),
        isNonBlocking: isNonBlocking(fd),
        usesFile: this.#usesSocketFileByPipe[i] === true,
      })),
      programFd,
    }
    this.reply = { plan }
    this.process = new WorkerProcess(on)
    return this.process
  }
}
