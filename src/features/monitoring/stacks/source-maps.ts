/**
 * Maps stack frames to the sources from which an app was compiled. A process with the kid's
 * privileges does that, because the kid chooses the paths, and a large map would block the parent.
 */

import { once } from 'node:events'
import { closeSync, readSync, writeSync } from 'node:fs'
import type { Options } from '../../../options/registry.js'
import { openSharedMemory } from '../../../system/files/shared-memory.js'
import { identityOf } from '../../../system/processes/identity.js'
import { findLauncher, launchArguments } from '../../../system/processes/launcher.js'
import {
  nodeExecutable,
  signalProcess,
  startProcess,
} from '../../../system/processes/start-process.js'
import { readTimeScale } from '../../../system/time-scale.js'
import type { StackFrame } from './stack-frames.js'
import type { CompiledFrame } from './stack-record.js'

const timeoutMs = 3_000
const maxHeapMegabytes = 256
const maxAnswerBytes = 262_144

/** Reads its request from stdin, and writes `[file, line, column]` or null for each frame. */
const script = String.raw`
const { readFileSync, statSync, writeFileSync } = require('node:fs')
const { SourceMap } = require('node:module')
const { pathToFileURL } = require('node:url')
const toUrl = (name, base) => (name.startsWith('/') ? pathToFileURL(name) : new URL(name, base))
const attempt = (action) => { try { return action() } catch {} }
const { frames, kidStartedAt } = JSON.parse(readFileSync(0))
// Not mtime, which tar, rsync and npm set to an older time.
const readUnchanged = (url) => {
  const text = readFileSync(url, 'utf8')
  if (Math.floor(statSync(url).ctimeMs) > kidStartedAt) throw new Error('of another build')
  return text
}
const load = (link, file) => {
  const [, inline] = /^data:[^,]*,(.*)/.exec(link) ?? []
  const base = inline === undefined ? toUrl(link, toUrl(file)) : toUrl(file)
  const payload = JSON.parse(inline === undefined ? readUnchanged(base) : Buffer.from(inline, 'base64'))
  return { map: new SourceMap(payload), root: (payload.sourceRoot ?? '').replace(/[^/]$/, '$&/'), base }
}
// An inline map may have been cut. The file has all of it, unless it was compiled in memory.
const readLink = (file) =>
  readUnchanged(toUrl(file)).match(/(?<=^\/\/[#@] sourceMappingURL=)\S+/gm).at(-1)
const maps = new Map()
const positions = frames.map(({ file, line, column, mapUrl }) => attempt(() => {
  if (mapUrl !== '') maps.set(file, attempt(() => load(mapUrl, file)) ?? load(readLink(file), file))
  const { map, root, base } = maps.get(file)
  const { originalSource, originalLine, originalColumn } = map.findEntry(line - 1, column - 1)
  return originalSource && [toUrl(root + originalSource, base), originalLine + 1, originalColumn + 1]
}))
writeFileSync(1, JSON.stringify(positions))`

/**
 * A frame stays as it is if its map cannot be read in time, or is in a file that has changed since
 * `kidStartedAt` (Unix milliseconds) and so may belong to another build. Never rejects.
 */
export async function applySourceMaps(
  frames: readonly CompiledFrame[],
  kidStartedAt: number,
  options: Options,
): Promise<readonly StackFrame[]> {
  if (frames.every(({ mapUrl }) => mapUrl === '')) return frames
  const answer = await runScript({ frames, kidStartedAt }, options).catch(() => undefined)
  const positions: unknown[] = Array.isArray(answer) ? answer : []
  return frames.map((frame, index) => {
    const position = positions[index]
    const [file, line, column] = Array.isArray(position) ? position : []
    const isValid = typeof file === 'string' && Number.isInteger(line) && Number.isInteger(column)
    return isValid ? { name: frame.name, file, line, column } : frame
  })
}

async function runScript(input: unknown, options: Options): Promise<unknown> {
  // This file is both stdin and stdout, so the answer follows the input.
  const fd = openSharedMemory(0)
  if (fd === undefined) return undefined
  try {
    const inputBytes = writeSync(fd, JSON.stringify(input), 0)
    const launch = {
      keptDescriptorCount: 3,
      identity: identityOf(options),
      seccomp: options.seccomp === 'on',
    }
    const args = [`--max-old-space-size=${maxHeapMegabytes}`, '--eval', script]
    const child = startProcess(findLauncher(), launchArguments(launch, nodeExecutable(), args), {
      cwd: '/',
      env: {},
      stdio: [fd, fd, 'ignore'],
      // Like a kid, it must not reach the parent's terminal.
      detached: true,
    })
    // Not spawn's timeout, which waits for the exit: a process on a hung mount survives SIGKILL.
    const signal = AbortSignal.timeout(timeoutMs * readTimeScale())
    await once(child, 'exit', { signal }).finally(() => {
      signalProcess(child, 'SIGKILL')
      child.unref()
    })
    const answer = Buffer.alloc(maxAnswerBytes)
    const answerBytes = readSync(fd, answer, 0, answer.length, inputBytes)
    return JSON.parse(answer.toString('utf8', 0, answerBytes))
  } finally {
    closeSync(fd)
  }
}
