/**
 * A small main script that keeps the kid bundle away from the user's module hooks. On Node.js 22
 * and later, tsx compiles a main script that has no extension, which takes 130 MB for the bundle.
 * An app's kid needs no stub, because app-preload.ts compiles its bundle.
 */

import { fchmodSync, writeFileSync } from 'node:fs'
import { distFilePath } from '../../../common/package.js'
import { isPreloadFlag, parseNodeOptions } from '../../../options/node-flags.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import { close, openMemoryFile } from '../../../system/descriptors.js'
import { openUnlinkedFile } from '../../../system/files/shared-memory.js'
import { fdPath } from '../../../system/processes/proc.js'
import type { KidSpec } from './kid-spec.js'

/** Whether the bundle would be the kid's main script, after a preload that may register hooks. */
export function needsEntryStub({ files, release }: KidSpec, nodeOptions = ''): boolean {
  const { serves, nodeArguments } = release
  if (files.length === 0 || !usesBuiltinKid(serves) || serves.kind === 'app') return false
  const names = parseNodeOptions(nodeOptions).map(({ name }) => name)
  return [...nodeArguments.args, ...names].some(isPreloadFlag)
}

/**
 * Opens a stub for one kid, which must inherit it as `kidFd` and the bundle as the next descriptor.
 * Returns undefined if that fails, because the kid can start without it.
 */
export function openEntryStub(kidFd: number): number | undefined {
  const bundle = fdPath(kidFd + 1)
  // The bundle finds its addon through `__filename`. But stack frames must not name a descriptor that
  // is reused: source-map-support reads the file of each frame, which could then be /dev/urandom.
  // jiti gives the stub an imitation of `module`. The bundle is then not the main module, and does
  // not start by itself.
  const source = `const fs = require('node:fs')
const code = "__filename = '${bundle}';" + fs.readFileSync('${bundle}', 'utf8')
const kid = module._compile ? module : new (require('node:module').Module)('kid')
kid._compile(code, ${JSON.stringify(distFilePath('kid.cjs'))})
if (kid !== module) kid.exports.main()
fs.closeSync(${kidFd})
`
  const memoryFd = openMemoryFile()
  const fd = memoryFd ?? openUnlinkedFile(0)
  if (fd === undefined) return undefined
  try {
    writeFileSync(fd, source)
    // The kid opens the temporary file again, perhaps as another user.
    if (memoryFd === undefined) fchmodSync(fd, 0o444)
    return fd
  } catch {
    // RLIMIT_FSIZE limits a memfd too.
    close(fd)
    return undefined
  }
}
