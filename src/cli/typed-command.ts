/** A command in place of a file, such as `npm start`, which each reload resolves again. */

import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { firstLineOfError, UsageError } from '../common/errors.js'
import {
  type CommandVariables,
  updatableVariables,
  type Variables,
} from '../features/operations/service/environment-update.js'
import { pinVariables } from '../parent/kids/spawn/environment.js'
import type { FileTrust } from '../system/processes/file-trust.js'
import { type CommandApp, expandCommand, prependBinDirectory } from './node-command.js'
import type { ServerFlags } from './server-flags.js'

const packageVariables = ['npm_package_name', 'npm_package_version']

/**
 * A reload takes only the app, its arguments and the package's name and version, which concern
 * nobody but the kids. Flags and other variables configure the parent too, and that may be root.
 */
export class TypedCommand implements CommandVariables {
  /** What the last `refreshFlags` could not apply. */
  warnings: readonly string[] = []
  /** The environment before the command added its variables. A new parent adds them anew. */
  readonly callerEnv: NodeJS.ProcessEnv
  /** The command as it was typed. */
  readonly words: readonly string[]
  /** The normalized flags before the command, so without those that its script adds. */
  readonly precedingArgs: readonly string[]
  readonly #cwd: string
  #commandApp: CommandApp

  /** `commandApp` is what `words` stood for at startup. */
  constructor(
    precedingArgs: readonly string[],
    words: readonly string[],
    cwd: string,
    commandApp: CommandApp,
    callerEnv: NodeJS.ProcessEnv,
  ) {
    this.callerEnv = callerEnv
    this.precedingArgs = precedingArgs
    this.words = words
    this.#cwd = cwd
    this.#commandApp = commandApp
  }

  /** Returns the flags with the app that the command stands for now. */
  refreshFlags(flags: ServerFlags, trust?: FileTrust): ServerFlags {
    // An upgrade takes flags from the script, so a root parent warns if kids can write it.
    const isScript = this.#commandApp.env.npm_lifecycle_event !== undefined
    if (isScript) trust?.checkBeforeLoading(join(this.#cwd, 'package.json'), 'the file')
    this.warnings = this.#resolveCommand()
    const [app = '', ...appArgs] = this.#commandApp.appAndArgs
    const optionTexts = new Map(flags.optionTexts).set('app', app)
    if (appArgs.length > 0) optionTexts.set('appArgs', appArgs)
    else optionTexts.delete('appArgs')
    return { ...flags, optionTexts }
  }

  restrictUpdate(updates: Variables): Variables {
    const { env, assignedVariables } = this.#commandApp
    return Object.fromEntries(
      Object.entries(updates).flatMap(([name, value]) => {
        if (!Object.hasOwn(env, name)) return [[name, value]]
        const isExtended = name === 'PATH' && assignedVariables.PATH === undefined
        return isExtended ? [[name, prependBinDirectory(value, this.#cwd)]] : []
      }),
    )
  }

  checkUpdate(updates: Variables, change: 'reload' | 'upgrade'): string[] {
    const app = change === 'reload' ? this.#commandApp : this.#expandForUpgrade()
    const names = Object.entries(updatableVariables(app?.assignedVariables ?? {}))
      .filter(([name, value]) => Object.hasOwn(updates, name) && updates[name] !== value)
      .map(([name]) => name)
    if (names.length === 0) return []
    return [
      `--update-env does not change ${names.join(', ')}, because the server's script or command overrides the environment`,
    ]
  }

  #expandForUpgrade(): CommandApp | undefined {
    try {
      return expandCommand(this.words, this.#cwd)
    } catch {
      // The new parent reports that.
      return undefined
    }
  }

  /** Returns the warnings. */
  #resolveCommand(): string[] {
    const typed = this.words.join(' ')
    const fallback = `the reload runs ${this.#commandApp.appAndArgs[0]}, as before`
    let commandApp: CommandApp | undefined
    try {
      commandApp = expandCommand(this.words, this.#cwd)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      return [`${fallback}, but a new start would fail: ${firstLineOfError(error)}`]
    }
    if (commandApp === undefined) return [`${fallback}: ${typed} is no longer an installed command`]
    this.#commandApp = { ...this.#commandApp, appAndArgs: commandApp.appAndArgs }
    pinVariables(packageVariables)
    for (const name of packageVariables) {
      if (commandApp.env[name] !== undefined) process.env[name] = commandApp.env[name]
    }
    const isSame = (key: keyof CommandApp) =>
      isDeepStrictEqual(commandApp[key], this.#commandApp[key])
    if (isSame('nodeFlags') && isSame('assignedVariables')) return []
    return [
      `the flags or variables of ${typed} have changed, and a reload keeps the old ones: run preforkd ctl upgrade`,
    ]
  }
}
