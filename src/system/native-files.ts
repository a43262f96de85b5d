/** Finds the native code, the addons and the launcher: the one built on this machine, or else the one that is shipped. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { SystemError, UsageError } from '../errors.js'
import { packageFolder } from '../package.js'

const machine = `${process.platform}-${process.arch}`

/**
 * A kid's program has no name but that of its descriptor. The descriptors of its native code come next, in this order: see
 * kid-files.ts.
 */
const [, program] = /^file:\/\/\/proc\/self\/fd\/(\d+)$/.exec(import.meta.url) ?? []
/** The descriptor of the program that this module is a part of; undefined if it has a name. */
export const programFd = program === undefined ? undefined : Number(program)
const behindProgram = ['preforkd.node', 'launch']

/** Says on other systems than Linux that nobody has tried preforkd there. No script runs at the installation to say it. */
export function untestedWarning(system: string = process.platform): string | undefined {
  return system === 'linux' ? undefined : `preforkd has not been tested on ${system}`
}

/**
 * The path of a file of native code.
 * @throws SystemError, UsageError: one sentence that says what to do
 */
export function nativeFile(name: string, folder?: string): string {
  if (process.platform === 'win32') {
    throw new UsageError('preforkd does not run on Windows; use WSL')
  }
  if (programFd !== undefined) {
    return `/proc/self/fd/${programFd + 1 + behindProgram.indexOf(name)}`
  }
  const home = folder ?? packageFolder()
  const built = join(home, 'src/native/build/Release', name)
  if (existsSync(built)) return built
  const shipped = join(home, 'prebuilds', machine, name)
  if (existsSync(shipped)) return shipped
  throw nativeFailure('no build found', undefined, home)
}

/** What the loader says of a disk from which no program may run. */
const noExec = /failed to map segment|Operation not permitted/

/** Native code that is missing or does not load. The sentence has a command that works with every package manager. */
export function nativeFailure(code: string, cause: unknown, folder = packageFolder()): SystemError {
  const sources = join(folder, 'src/native')
  const remedy = noExec.test(String((cause as Error | undefined)?.message))
    ? 'its file system is mounted with noexec: install preforkd elsewhere'
    : existsSync(sources)
      ? `build it with \`npx --yes node-gyp rebuild -C ${sources}\`, which needs a C compiler, make and python3`
      : 'preforkd cannot find its files: if it was bundled, mark it as external, as in `esbuild --external:preforkd`'
  const error = new SystemError(`loading native code for ${machine}`, code, remedy)
  error.cause = cause
  return error
}
