/**
 * Notices a change to a variable that has no effect. The environment overrides an env file, so an
 * exported copy, as after `set -a; . ./.env`, keeps the old value. The `env` option overrides both.
 */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isFile, workingDirectory } from '../../../common/directory.js'
import type { Options } from '../../../options/registry.js'
import { parseVariables } from '../../../parent/kids/spawn/env-files.js'
import { FileTrust } from '../../../system/processes/file-trust.js'
import type { Variables } from './environment-update.js'

export class ShadowedVariables {
  /** `NAME=value` for each variable that was once the same in the environment and in the files. */
  readonly #variablesSeenInBoth = new Set<string>()

  /**
   * Call this whenever the files or the environment may have changed. Returns a warning, which has
   * no values because they may be secret. A variable that never had the file's value is a
   * deliberate override, and is not reported.
   */
  checkForShadowing(fileVariables: Variables, env: NodeJS.ProcessEnv): string[] {
    const names: string[] = []
    for (const [name, value] of Object.entries(fileVariables)) {
      if (!Object.hasOwn(env, name)) continue
      const assignment = `${name}=${env[name]}`
      if (env[name] === value) this.#variablesSeenInBoth.add(assignment)
      else if (this.#variablesSeenInBoth.has(assignment)) names.push(name)
    }
    if (names.length === 0) return []
    return [
      `the env file has changed ${names.join(', ')}, but the server's environment overrides it with the old value: export the new one, and run preforkd restart --update-env`,
    ]
  }
}

/** Returns a warning, without values, if the `env` option overrides variables of an update. */
export function checkEnvOption({ env }: Options, updates: Variables): string[] {
  const names = Object.keys(env).filter(
    (name) => Object.hasOwn(updates, name) && updates[name] !== env[name],
  )
  if (names.length === 0) return []
  return [
    `--update-env does not change ${names.join(', ')}, because the env option overrides the environment: edit that option, and reload`,
  ]
}

/**
 * The variables of a server's env files. `flagFiles` come from `--env-file`. Without any, it reads
 * `.env`, which the app may load by itself.
 */
export function readFileVariables(
  { envFile = [], envFileIfExists = [], chdir = workingDirectory() ?? '/' }: Options,
  flagFiles: readonly string[],
  trust: FileTrust,
): Variables {
  const namedFiles = new Set([...envFile, ...envFileIfExists, ...flagFiles])
  const paths = namedFiles.size > 0 ? [...namedFiles] : [join(chdir, '.env')]
  // A copy, because a file that is only compared must not count as loaded.
  const ownTrust = new FileTrust(trust.trustRecord)
  try {
    const files = paths.filter(
      (path) => isFile(path) && ownTrust.checkBeforeLoading(path, 'env file'),
    )
    const parsed = files.map((path) => parseVariables(readFileSync(path), path, () => {}))
    return Object.assign({}, ...parsed)
  } catch {
    // Whoever loads a file reports what is wrong with it.
    return {}
  }
}
