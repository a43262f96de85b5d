/** Reads .env files, at startup and on each reload. */

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { decodeText, isMisdecoded } from '../../../common/decode-text.js'
import { tryStat } from '../../../common/directory.js'
import { UsageError } from '../../../common/errors.js'
import { isVariableTooLarge } from '../../../common/variable-size.js'
import { describeReadError } from '../../../system/files/unreadable.js'
import { FileTrust } from '../../../system/processes/file-trust.js'
import { parseEnvText } from './env-syntax.js'

/** A file of another format would get a warning for each line. */
const maxSyntaxWarnings = 10

/** What each pipe last delivered, by path. A reload finds it drained. */
const pipeContents = new Map<string, Buffer>()

/** An env file as the user named it. `isRequired` is false if a missing file is ignored. */
export interface EnvFile {
  readonly name: string
  readonly isRequired: boolean
}

/**
 * Returns the variables and the absolute paths of the files that exist. A later file overrides an
 * earlier one. `label` is the flag or option that names the files.
 * @throws UsageError if a file is unreadable, not trusted or an empty pipe, or has a variable that
 * no process can be given
 */
export function readEnvFiles(
  files: readonly EnvFile[],
  cwd: string,
  label: string,
  trust = new FileTrust(),
): { paths: string[]; variables: Record<string, string> } {
  const paths: string[] = []
  const variables: Record<string, string> = {}
  for (const { name, isRequired } of files) {
    const path = resolve(cwd, name)
    if (!trust.checkBeforeLoading(path, label)) {
      if (!isRequired) continue
      throw new UsageError(`${label} ${name} ${describeReadError('ENOENT')}`, {
        cause: { code: 'ENOENT' },
      })
    }
    let bytes: Buffer
    try {
      bytes = readFileSync(path)
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException
      throw new UsageError(`${label} ${name} ${describeReadError(code)}`, { cause: error })
    }
    if (isPipe(path)) bytes = retainPipeContent(path, bytes, `${label} ${name}`)
    Object.assign(variables, parseVariables(bytes, `${label} ${name}`))
    paths.push(path)
  }
  return { paths, variables }
}

/** A daemon has /dev/null in place of the pipe that its command had as stdin. */
function isPipe(path: string): boolean {
  return path === '/dev/stdin' || path === '/dev/fd/0' || tryStat(path)?.isFIFO() === true
}

/**
 * Returns `bytes`, or else what the pipe delivered earlier. Node.js may drain an `--env-file` for
 * its NODE_OPTIONS, even one after the script's name.
 * @throws UsageError if there is neither
 */
function retainPipeContent(path: string, bytes: Buffer, description: string): Buffer {
  const content = bytes.length > 0 ? bytes : pipeContents.get(path)
  if (content === undefined) {
    throw new UsageError(
      `${description} is a pipe that is empty, or that Node.js or another process has already read: use a regular file, or export the variables`,
    )
  }
  pipeContents.set(path, content)
  return content
}

/**
 * No message contains a value, because it may be secret.
 * @throws UsageError
 */
export function parseVariables(
  bytes: Buffer,
  description: string,
  warn: (message: string) => void = process.emitWarning,
): Record<string, string> {
  const { variables, problems } = parseEnvText(decodeText(bytes))
  for (const [name, value] of variables) {
    if ((name + value).includes('\0')) {
      throw new UsageError(
        `${description} has a NUL character in ${describeName(name)}: save the whole file as UTF-8`,
      )
    }
    if (isVariableTooLarge(name, value)) {
      throw new UsageError(
        `${description} has more than 128 KiB in ${describeName(name)}, which is the limit for an environment variable: put the value in a file of its own`,
      )
    }
    if (isMisdecoded(name + value)) {
      // Not an error, because `node --env-file` accepts it too.
      warn(`${description} has invalid characters in ${describeName(name)}: save the file as UTF-8`)
    }
  }
  for (const { line, text } of problems.slice(0, maxSyntaxWarnings)) {
    warn(`${description}, line ${line}: ${text}`)
  }
  return Object.fromEntries(variables)
}

/** In a malformed file, what looks like a name may be part of a value, so it is not shown. */
function describeName(name: string): string {
  return /^[\w.-]{1,60}$/.test(name) ? `"${name}"` : 'a variable without a valid name'
}
