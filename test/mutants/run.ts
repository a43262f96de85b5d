/** Runs each mutant against the tests that reach it. Started by main.mjs. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { writeResult } from '../faults/results.js'
import { broken } from './breaks.js'
import { choose } from './choose.js'
import { failureOfBuild, failureOfTests, inCopies } from './copies.js'
import { findReaching, type Reaching } from './reaching.js'

/**
 * The cost of starting a test file. `budgetMs` caps the test time per mutant, because some are
 * reached by every test.
 */
const start = 2_000
const most = 240_000

/** The words in a path, without those that most paths share. */
function wordsOf(file: string): string[] {
  const general = ['features', 'kid', 'kids', 'parent', 'process', 'system', 'test', 'ts']
  return file.split(/\W+/).filter((word) => !general.includes(word))
}

/**
 * Returns the first test that detects a mutant, and its failure. Tries fast tests first, and those
 * with a name like the mutated file's.
 */
async function noticed(copy: string, file: string, reaching: readonly Reaching[]) {
  const alike = (test: string) => wordsOf(test).filter((word) => wordsOf(file).includes(word))
  const cost = (each: Reaching) => (start + each.takes) / (1 + 10 * alike(each.file).length)
  const unbuilt = await failureOfBuild(copy)
  if (unbuilt !== undefined) return `the build ${unbuilt}`
  let spent = 0
  for (const tests of [...reaching].sort((one, other) => cost(one) - cost(other))) {
    if (spent > most) break
    spent += start + tests.takes
    const failure = await failureOfTests(copy, tests)
    if (failure === undefined) continue
    // A test that also fails without the mutation, for example on a busy machine, does not count.
    const isSound = (await failureOfTests(process.cwd(), tests)) === undefined
    if (isSound) return `${tests.file}: ${failure}`
  }
  return undefined
}

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(Date.now() % 2 ** 31) },
    count: { type: 'string', default: '60' },
    only: { type: 'string', default: 'src/' },
  },
})
const chosen = choose(Number(values.seed), Number(values.count), values.only)
console.log(`${chosen.length} breaks by seed ${values.seed}`)

const brief = (text: string) => text.replace(/\s+/g, ' ').slice(0, 100)
const survivors: string[] = []
const reachingOf = await findReaching(chosen)

await inCopies(chosen, async (each, copy) => {
  const { file, line, kind, before, text } = each
  const what = `${file}:${line} ${kind}: ${brief(before)} → ${brief(text)}`
  const reaching = reachingOf.get(file) ?? []
  const source = readFileSync(file, 'utf8')
  writeFileSync(join(copy, file), broken(source, each))
  const by = reaching.length === 0 ? undefined : await noticed(copy, file, reaching)
  writeFileSync(join(copy, file), source)
  if (by === undefined) survivors.push(what)
  const reached = `reached by ${reaching.length}: ${reaching.map(({ file }) => file).join(' ')}`
  console.log(`${by === undefined ? 'SURVIVED' : 'found   '} ${what}`)
  console.log(`         ${brief(by === undefined ? reached : `by ${by}`)}`)
})
console.log(
  `${chosen.length - survivors.length} of ${chosen.length} breaks found, seed ${values.seed}`,
)
for (const each of survivors) console.log(each)
writeResult({
  name: 'mutants',
  command: `npm run mutants -- --seed ${values.seed}`,
  figures: { breaks: chosen.length, found: chosen.length - survivors.length },
})
if (survivors.length > 0) process.exitCode = 1
