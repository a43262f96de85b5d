/**
 * Finds the tests that reach each mutation, by running all tests once with probes in place of the
 * mutations.
 */

import { chmodSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { probed } from './breaks.js'
import type { Chosen } from './choose.js'
import { failureOfBuild, failureOfTests, inCopies, inEveryCopy, type Tests } from './copies.js'

/**
 * Excluded tests: they read the source as text, need git history or other hosts, test code that is
 * not mutated, or take minutes.
 */
const others =
  /^test\/(architecture|docs|mutants|package|compare|outside|tools|release\/(?!testament)|explore\/further|conformance\/corpus)/
/** The slowest file, which is started first. */
const longest = 'test/faults/quick.test.ts'
/**
 * A file faster than `shortFileMs` is run whole. Of a test slower than `longTestMs`, only the
 * relevant subtests are run.
 */
const short = 3_000
const long = 30_000
/** How much earlier a test may have started than its TAP line suggests. */
const slack = 50

export interface Reaching extends Tests {
  readonly takes: number
}

interface Ran {
  readonly title: string
  readonly until: number
  readonly takes: number
  readonly subtests: readonly Ran[]
}

/** Maps the file of each mutation to the tests that reach it. */
export async function findReaching(chosen: readonly Chosen[]): Promise<Map<string, Reaching[]>> {
  const found = new Map(chosen.map(({ file }) => [file, [] as Reaching[]]))
  const write = (textOf: (source: string, each: Chosen, copy: string) => string) =>
    inEveryCopy(async (copy) => {
      for (const each of chosen) {
        writeFileSync(join(copy, each.file), textOf(readFileSync(each.file, 'utf8'), each, copy))
      }
      const failure = await failureOfBuild(copy)
      if (failure !== undefined) throw new Error(`the build ${failure}`)
    })
  await write((source, each, copy) => probed(source, each, `${copy}.notes`, each.file))
  const files = readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((file) => `test/${file}`)
    .filter((file) => file.endsWith('.test.ts') && !others.test(file))
  await inCopies([...new Set([longest, ...files])], async (file, copy) => {
    const { ran, notes } = await runProbed(file, copy)
    for (const [name, times] of notes) found.get(name)?.push(...reachingIn(file, ran, times))
  })
  await write((source) => source)
  return found
}

/** Runs a test file, and returns when each test ran and when each probe fired. */
async function runProbed(file: string, copy: string) {
  const path = `${copy}.notes`
  writeFileSync(path, '')
  // Kids may run as a different user.
  chmodSync(path, 0o666)
  const tests: Ran[] = []
  let subtests: Ran[] = []
  const failure = await failureOfTests(copy, { file, titles: [] }, (line) => {
    const [, indent, title, time] =
      /^( {4})?(?:not )?ok \d+ - (.*) # time=([\d.]+)ms/.exec(line) ?? []
    if (title === undefined) return
    const ran = { title, until: Date.now(), takes: Number(time), subtests: [] }
    if (indent !== undefined) subtests.push(ran)
    else {
      tests.push({ ...ran, subtests })
      subtests = []
    }
  })
  if (failure !== undefined) console.log(`${file} fails with probes alone: ${failure}`)
  const notes = new Map<string, number[]>()
  for (const [, time, name = ''] of readFileSync(path, 'utf8').matchAll(/^(\d+) (.+)$/gm)) {
    const times = notes.get(name) ?? []
    notes.set(name, times)
    times.push(Number(time))
  }
  return { ran: tests, notes }
}

function reachingIn(file: string, ran: readonly Ran[], times: readonly number[]): Reaching[] {
  const reaches = ({ until, takes }: Ran) =>
    times.some((time) => time <= until && time >= until - takes - slack)
  const sum = (some: readonly Ran[]) => some.reduce((all, { takes }) => all + takes, 0)
  const titlesOf = (some: readonly Ran[]) => some.map(({ title }) => title)
  const reaching = ran.filter(reaches)
  if (reaching.length === 0 || sum(ran) < short) return [{ file, titles: [], takes: sum(ran) }]
  const split = reaching.filter(({ takes, subtests }) => takes > long && subtests.some(reaches))
  const whole = reaching.filter((each) => !split.includes(each))
  const parts = split.map(({ title, subtests }) => {
    const some = subtests.filter(reaches)
    return { file, titles: [[title], titlesOf(some)], takes: sum(some) }
  })
  return whole.length === 0
    ? parts
    : [{ file, titles: [titlesOf(whole)], takes: sum(whole) }, ...parts]
}
