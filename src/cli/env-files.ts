/** Reads the `--env-file` files with Node's own parser, at startup and on each reload. */

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseEnv } from 'node:util'
import { UsageError } from '../common/errors.js'
import { describeReadError } from '../system/files/unreadable.js'

/** An env file as named on the command line. `isRequired` is false for `--env-file-if-exists`. */
export interface EnvFile {
  readonly name: string
  readonly isRequired: boolean
}

/**
 * Returns the variables and the absolute paths of the files that exist. @throws UsageError if a
 * file is unreadable
 */
export function readEnvFiles(files: readonly EnvFile[], cwd: string) {
  if (files.length > 0 && parseEnv === undefined) {
    throw new UsageError(`--env-file needs Node.js 20.12 or later, not ${process.versions.node}`)
  }
  const paths: string[] = []
  const variables: Record<string, string> = {}
  for (const { name, isRequired } of files) {
    const path = resolve(cwd, name)
    try {
      // A later file overrides an earlier one.
      Object.assign(variables, parseEnv(readFileSync(path, 'utf8')))
      paths.push(path)
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException
      if (code === 'ENOENT' && !isRequired) continue
      throw new UsageError(`--env-file ${name} ${describeReadError(code)}`)
    }
  }
  return { paths, variables }
}
