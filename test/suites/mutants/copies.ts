/**
 * Runs builds and tests in copies of the project. They are siblings of the current copy, which is
 * never mutated.
 */

import { spawn } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { killAll, pidsWithEnv } from '../../support/harness/processes.js'

/** main.mjs creates the copies, in folders with numeric names. */
const copies = readdirSync('..')
  .filter((name) => /^\d+$/.test(name))
  .map((name) => resolve('..', name))

/** A test that prints nothing for this long counts as hung. */
const maxSilenceMs = 90_000

/**
 * Selects tests of a file by their titles, one list per nesting level. An empty list selects all.
 */
export interface TestSelection {
  readonly file: string
  readonly titles: readonly (readonly string[])[]
}

/** Calls `work` for each item, in whichever copy is free. */
export async function forEachInCopies<T>(
  items: readonly T[],
  work: (each: T, copy: string) => Promise<void>,
): Promise<void> {
  const remainingItems = [...items]
  const processQueue = async (copy: string) => {
    for (let item = remainingItems.shift(); item !== undefined; item = remainingItems.shift())
      await work(item, copy)
  }
  await Promise.all(copies.map(processQueue))
}

export function forEveryCopy(work: (copy: string) => Promise<void>): Promise<void> {
  return forEachInCopies(copies, work)
}

let runCount = 0

/**
 * Runs a command and returns its first failure: a failed assertion, a hang or a non-zero exit. It
 * is killed at the first failed assertion, unless `onLine` is given.
 */
function runAndGetFailure(
  copy: string,
  [command = '', ...args]: readonly string[],
  extraEnv: NodeJS.ProcessEnv = {},
  onLine?: (line: string) => void,
): Promise<string | undefined> {
  // Mark the processes through PATH, the only variable that tests pass on to their servers.
  const runMarker = `:/nowhere/${process.pid}/${++runCount}/`
  const env = {
    ...process.env,
    ...extraEnv,
    PATH: process.env.PATH + runMarker,
    TAP_TIMEOUT: '1200',
  }
  const child = spawn(command, args, { cwd: copy, env, stdio: ['ignore', 'pipe', 'ignore'] })
  const killProcesses = () => killAll(pidsWithEnv(runMarker))
  let failure: string | undefined
  const hangTimer = setTimeout(() => {
    failure ??= 'hangs'
    killProcesses()
  }, maxSilenceMs)
  createInterface(child.stdout).on('line', (line) => {
    hangTimer.refresh()
    onLine?.(line)
    if (failure !== undefined || !/^ *not ok (?!.*# (TODO|SKIP))/.test(line)) return
    failure = line.trim()
    if (onLine === undefined) killProcesses()
  })
  child.on('exit', killProcesses)
  return new Promise((done) => {
    child.on('close', (code) => {
      clearTimeout(hangTimer)
      done(failure ?? (code === 0 ? undefined : `ends with ${code}`))
    })
  })
}

/** Builds a copy without type checking, and returns the failure, if any. */
export async function buildCopy(copy: string): Promise<string | undefined> {
  return (
    (await runAndGetFailure(copy, [process.execPath, 'src/scripts/build.mjs'])) ??
    (await runAndGetFailure(copy, [process.execPath, 'test/support/runner/modules.mjs']))
  )
}

export async function runTests(
  copy: string,
  { file, titles }: TestSelection,
  onLine?: (line: string) => void,
): Promise<string | undefined> {
  const { compile, commandFor } = await import(join(copy, 'test/support/runner/compile.mjs'))
  // TAP escapes some characters with a backslash, so match each special character with a dot.
  const pattern = (title: string) => title.replace(/\\[\\#]|[^\w ]/g, '.')
  const levelPatterns = titles.map((level) => `/^(${level.map(pattern).join('|')})$/`)
  const env = {
    ONE_BY_ONE: '1',
    ...(levelPatterns.length > 0 && { TAP_GREP: levelPatterns.join('\n') }),
  }
  return runAndGetFailure(
    copy,
    commandFor(await compile(`${file}.${++runCount}`, [file])),
    env,
    onLine,
  )
}
