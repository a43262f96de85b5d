/** Lets a server that starts inside a kid find out which files its ancestors serve. */

import type { KidSettings } from './kid-settings.js'

/**
 * On `process`, because the app imports its own copy of this module. An environment variable would
 * also reach the commands that an app runs, such as `preforkd --check` in a deploy.
 */
const servedFilesKey = Symbol.for('preforkd.servedFiles')

/** Call this in a kid, before it loads the user's code. */
export function recordServedFiles({ serves, outerFiles = [] }: KidSettings): void {
  if (serves.kind === 'program') return
  Reflect.defineProperty(process, servedFilesKey, { value: [...outerFiles, serves.path] })
}

/** The handlers and apps of this kid and of the kids above it. Undefined outside a kid. */
export function getServedFiles(): readonly string[] | undefined {
  return Reflect.get(process, servedFilesKey)
}
