/** Explains the two mistakes behind a missing app or handler that its path alone does not show. */

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { KidError } from '../common/errors.js'
import { checkAppEntryFile } from '../features/serving/apps/entry-file.js'
import { collectNodeFlags } from '../parent/kids/spawn/node-arguments.js'
import type { Configuration } from './configuration.js'
import type { ServerFlags } from './server-flags.js'

/**
 * Call it before the log is opened: after a mistyped command, the log is that of the server that
 * runs in this directory. Any other missing file is left to the start, which logs it and may retry.
 * @throws KidError
 */
export function rejectMistakenEntry(
  { optionTexts, action }: ServerFlags,
  { options, origins, file, env }: Configuration,
  cwd: string,
): void {
  const { serves, chdir, retryStart } = options
  if (!('path' in serves) || existsSync(serves.path)) return
  const nodeOptions = `${options.env.NODE_OPTIONS ?? env.NODE_OPTIONS ?? ''}`.split(/\s+/)
  const nodeFlags = collectNodeFlags(options).map(({ name }) => name)
  const problem = checkAppEntryFile(serves.path, [...nodeFlags, ...nodeOptions])
  if (problem === undefined) return

  const word = String(optionTexts.get('app') ?? '')
  const asksToWait = optionTexts.has('retryStart') || optionTexts.has('watch')
  if (/^[\w-]+$/.test(word) && !asksToWait) {
    throw new KidError(`${problem}, and ${word} is not a command: see preforkd --help`)
  }
  const willRetry = action === 'serve' && retryStart === 'on'
  if (chdir !== undefined && !serves.path.startsWith(join(chdir, '/')) && !willRetry) {
    const base = file !== undefined && origins.get(serves.kind) === 'file' ? dirname(file) : cwd
    throw new KidError(`${problem}: the path of ${serves.kind} starts at ${base}, not at chdir`)
  }
}
