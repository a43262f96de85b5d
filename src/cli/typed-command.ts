/** A command in place of a file, such as `npm start`, which each reload resolves again. */

import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { reasonOf, UsageError } from '../common/errors.js'
import { pinVariables } from '../parent/kids/spawn/environment.js'
import type { FileTrust } from '../system/processes/file-trust.js'
import { type CommandProgram, expandCommand } from './node-command.js'
import type { ServerFlags } from './server-flags.js'

const packageVariables = ['npm_package_name', 'npm_package_version']

/**
 * A reload takes only the program, its arguments and the package's name and version, which concern
 * nobody but the kids. Flags and other variables configure the parent too, and that may be root.
 */
export class TypedCommand {
  /** What the last `refresh` could not apply. */
  warnings: readonly string[] = []
  /** The environment before the command added its variables. A new parent adds them anew. */
  readonly callerEnv: NodeJS.ProcessEnv
  readonly #words: readonly string[]
  readonly #cwd: string
  #program: CommandProgram

  /** `program` is what `words` stood for at startup. */
  constructor(
    words: readonly string[],
    cwd: string,
    program: CommandProgram,
    callerEnv: NodeJS.ProcessEnv,
  ) {
    this.callerEnv = callerEnv
    this.#words = words
    this.#cwd = cwd
    this.#program = program
  }

  /** Returns the flags with the program that the command stands for now. */
  refresh(flags: ServerFlags, trust?: FileTrust): ServerFlags {
    // An upgrade takes flags from the script, so a root parent warns if kids can write it.
    const isScript = this.#program.env.npm_lifecycle_event !== undefined
    if (isScript) trust?.admit(join(this.#cwd, 'package.json'), 'the file')
    this.warnings = this.#resolve()
    const [app = '', ...appArgs] = this.#program.words
    const texts = new Map(flags.texts).set('app', app)
    if (appArgs.length > 0) texts.set('appArgs', appArgs)
    else texts.delete('appArgs')
    return { ...flags, texts }
  }

  /** Returns the warnings. */
  #resolve(): string[] {
    const typed = this.#words.join(' ')
    const fallback = `the reload runs ${this.#program.words[0]}, as before`
    let program: CommandProgram | undefined
    try {
      program = expandCommand(this.#words, this.#cwd)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      return [`${fallback}, but a restart would fail: ${reasonOf(error)}`]
    }
    if (program === undefined) return [`${fallback}: ${typed} is no longer an installed command`]
    this.#program = { ...this.#program, words: program.words }
    pinVariables(packageVariables)
    for (const name of packageVariables) {
      if (program.env[name] !== undefined) process.env[name] = program.env[name]
    }
    if (isDeepStrictEqual(settingsOf(program), settingsOf(this.#program))) return []
    return [
      `the flags or variables of ${typed} have changed, and a reload keeps the old ones: run preforkd ctl upgrade`,
    ]
  }
}

function settingsOf({ flags, assignments }: CommandProgram) {
  return { flags, assignments }
}
