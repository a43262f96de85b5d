/**
 * Starts a program with a socket as its stdin and stdout, in its own session.
 *
 * Node.js spawns with fork, which copies the page tables of the whole kid. So the addon uses vfork
 * and executes the program directly (src/native/spawn.c). Whenever that cannot work or fails, the
 * launcher takes over. It alone reports errors, and decides what C libraries disagree on: the
 * default PATH, and scripts without a `#!` line.
 */

import { binding } from '../binding.js'
import { setNonBlocking } from '../descriptors.js'
import { hasFacility } from '../facilities.js'
import type { ExitStatus } from './exit-status.js'
import { findLauncher, launchArguments, launchEnvironment } from './launcher.js'
import { spawnAndReap } from './reaper.js'
import { onSpawnError, startProcess } from './start-process.js'

/** One of these is called once, and never during the spawn. */
export interface ProgramEvents {
  /** A program that cannot be executed exits with 126, or with 127 if it does not exist. */
  onExit(status: ExitStatus): void
  /** No process could be created. */
  onError(error: Error): void
}

type Variables = Readonly<Record<string, string>>

const stderrFd = 2

/** Starts the same program for many sockets. */
export class ProgramSpawner {
  readonly #program: string
  readonly #args: readonly string[]
  readonly #env: NodeJS.ProcessEnv
  /** The parts of a direct spawn that never change; undefined if they cannot be encoded. */
  readonly #encoded: { paths: Buffer; argv: Buffer; env: Buffer } | undefined

  constructor(program: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    this.#program = program
    this.#args = args
    this.#env = env
    const paths = encodeStrings(listExecutablePaths(program, env.PATH))
    const argv = encodeStrings([program, ...args])
    const variables = encodeVariables(env)
    this.#encoded = paths && argv && variables && { paths, argv, env: variables }
  }

  /**
   * Returns the pid, or undefined if `onError` will be called. The socket becomes blocking, and
   * stays open. `variables` are added to the environment, which must not have their names.
   * @throws SystemError, or a Node.js error
   */
  spawn(fd: number, variables: Variables, events: ProgramEvents): number | undefined {
    // Programs expect blocking I/O. O_NONBLOCK is shared by all copies of a descriptor. A kid's
    // stderr is blocking too, unless an earlier program has changed that.
    setNonBlocking(fd, false)
    setNonBlocking(stderrFd, false)
    return this.#spawnDirectly(fd, variables, events) ?? this.#launch(fd, variables, events)
  }

  #spawnDirectly(fd: number, variables: Variables, events: ProgramEvents): number | undefined {
    const encodedVariables = encodeVariables(variables)
    if (!this.#encoded || !encodedVariables || !hasFacility('directSpawn')) return undefined
    const { paths, argv, env } = this.#encoded
    const pid = spawnAndReap(
      () => binding.spawnOnSocket(fd, paths, argv, Buffer.concat([env, encodedVariables])),
      (status) => events.onExit(status),
    )
    return pid < 0 ? undefined : pid
  }

  #launch(fd: number, variables: Variables, events: ProgramEvents): number | undefined {
    const spec = { keptDescriptorCount: 3 }
    const child = startProcess(findLauncher(), launchArguments(spec, this.#program, this.#args), {
      env: launchEnvironment({ ...this.#env, ...variables }),
      stdio: [fd, fd, stderrFd],
      // A new session, so that the whole process group can be signalled.
      detached: true,
    })
    onSpawnError(child, (error) => events.onError(error))
    child.once('exit', (code, signal) => events.onExit({ code, signal }))
    return child.pid
  }
}

/** The files that execvp would try, in order. None if there is no PATH to search. Pure. */
export function listExecutablePaths(program: string, path: string | undefined): string[] {
  if (program.includes('/')) return [program]
  // An empty entry means the working directory.
  return path?.split(':').map((folder) => (folder === '' ? program : `${folder}/${program}`)) ?? []
}

function encodeVariables(env: NodeJS.ProcessEnv): Buffer | undefined {
  const entries = Object.entries(env).filter(([, value]) => value !== undefined)
  return encodeStrings(entries.map(([name, value]) => `${name}=${value}`))
}

/** Terminates each string with NUL. Undefined if one contains NUL, which would split it in two. */
function encodeStrings(texts: readonly string[]): Buffer | undefined {
  if (texts.some((text) => text.includes('\0'))) return undefined
  return Buffer.from(texts.map((text) => `${text}\0`).join(''))
}
