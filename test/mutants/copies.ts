/** Runs tests in copies of the project, each in a folder beside this one, which stays whole. */

import { spawn } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { killAll, withEnvironment } from '../harness/processes.js'

/** main.mjs has made them, with numbers for names. */
const copies = readdirSync('..')
  .filter((name) => /^\d+$/.test(name))
  .map((name) => resolve('..', name))

/** A test that says nothing for so many milliseconds hangs. */
const silence = 90_000

/** Some tests of a file, by their titles and those of their subtests; without titles, all. */
export interface Tests {
  readonly file: string
  readonly titles: readonly (readonly string[])[]
}

/** Does something with each, in whichever copy is free. */
export async function inCopies<T>(
  all: readonly T[],
  work: (each: T, copy: string) => Promise<void>,
): Promise<void> {
  const left = [...all]
  const workOff = async (copy: string) => {
    for (let each = left.shift(); each !== undefined; each = left.shift()) await work(each, copy)
  }
  await Promise.all(copies.map(workOff))
}

export function inEveryCopy(work: (copy: string) => Promise<void>): Promise<void> {
  return inCopies(copies, work)
}

let runs = 0

/** Gives what went wrong first: a failed assertion, or the end of the program. With `hear`, it goes on after that. */
function failureOf(
  copy: string,
  [command = '', ...args]: readonly string[],
  more: NodeJS.ProcessEnv = {},
  hear?: (line: string) => void,
): Promise<string | undefined> {
  // Tests give their servers no other variable of ours.
  const mark = `:/nowhere/${process.pid}/${++runs}/`
  const env = { ...process.env, ...more, PATH: process.env.PATH + mark, TAP_TIMEOUT: '1200' }
  const child = spawn(command, args, { cwd: copy, env, stdio: ['ignore', 'pipe', 'ignore'] })
  const endAll = () => killAll(withEnvironment(mark))
  let failure: string | undefined
  const hangs = setTimeout(() => {
    failure ??= 'hangs'
    endAll()
  }, silence)
  createInterface(child.stdout).on('line', (line) => {
    hangs.refresh()
    hear?.(line)
    if (failure !== undefined || !/^ *not ok (?!.*# (TODO|SKIP))/.test(line)) return
    failure = line.trim()
    if (hear === undefined) endAll()
  })
  child.on('exit', endAll)
  return new Promise((done) => {
    child.on('close', (code) => {
      clearTimeout(hangs)
      done(failure ?? (code === 0 ? undefined : `ends with ${code}`))
    })
  })
}

/** Builds all but the types. */
export async function failureOfBuild(copy: string): Promise<string | undefined> {
  return (
    (await failureOf(copy, [process.execPath, 'src/build.mjs'])) ??
    (await failureOf(copy, [process.execPath, 'test/modules.mjs']))
  )
}

export async function failureOfTests(
  copy: string,
  { file, titles }: Tests,
  hear?: (line: string) => void,
): Promise<string | undefined> {
  const { compile, commandFor } = await import(join(copy, 'test/compile.mjs'))
  // TAP puts a backslash before some signs. A dot stands for each of them.
  const pattern = (title: string) => title.replace(/\\[\\#]|[^\w ]/g, '.')
  const levels = titles.map((level) => `/^(${level.map(pattern).join('|')})$/`)
  const env = { ONE_BY_ONE: '1', ...(levels.length > 0 && { TAP_GREP: levels.join('\n') }) }
  return failureOf(copy, commandFor(await compile(`${file}.${++runs}`, [file])), env, hear)
}
