/**
 * `npm run suite -- explore [orders|walks|stories] [--minutes N] [--seed N] [--only TEXT]` searches
 * for invariant violations in the parent and its kids. Without a mode it runs all three, each for N
 * minutes (default 1). Exits with 1 if it finds a violation.
 *
 *   orders   every ordering of events, in small state spaces
 *   walks    random orderings, in large ones
 *   stories  a whole machine with CPUs, clients and injected faults, in simulated time
 *
 * `--seed` repeats one walk or simulation. `--only` selects the state spaces whose names contain
 * TEXT. `npm run suite -- explore real` is a separate program that compares simulated servers with
 * real ones: see test/suites/explore/real/main.ts.
 */

import { parseArgs } from 'node:util'
import { writeResult } from '../faults/results.js'
import { randomPlan } from './plan.js'
import { explore } from './search.js'
import { shrink } from './shrink.js'
import { runSimulation } from './simulation.js'
import { stateSpaces } from './spaces.js'
import { walk } from './walk.js'

/** How many lines of a trace are shown, and after how many failing seeds the search stops. */
const shownTraceLines = 40
const maxFailures = 5
/** More states do not fit into the memory of a typical machine. */
const maxStates = 3_000_000

if (process.argv[2] === 'real') {
  await import('./real/main.js')
  process.exit()
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '1' },
    seed: { type: 'string' },
    only: { type: 'string', default: '' },
  },
})
const minutes = Number(values.minutes)
if (!(minutes > 0)) throw new Error('--minutes must be a number over 0')
const seed = values.seed === undefined ? undefined : Number(values.seed)
if (seed !== undefined && !Number.isSafeInteger(seed))
  throw new Error('--seed must be a whole number')

/** Runs the exhaustive search, with an equal share of the time for each state space. */
function searchSpaces(): number {
  const chosenSpaces = stateSpaces.filter(({ name }) => name.includes(values.only))
  const total = { states: 0, steps: 0, exhausted: 0, most: 0, wrong: 0 }
  for (const { name, settings, scope } of chosenSpaces) {
    const end = performance.now() + (minutes * 60_000) / chosenSpaces.length
    const isEnough = (states: number) => states > maxStates || performance.now() > end
    const { states, steps, isCut, faults } = explore(settings, scope, isEnough)
    console.log(`${name}: ${states} states, ${steps} steps${isCut ? ', cut off' : ''}`)
    for (const fault of faults) console.log(`  ${fault}`)
    total.states += states
    total.steps += steps
    total.exhausted += Number(!isCut)
    total.most = Math.max(total.most, states)
    total.wrong += faults.length
  }
  if (values.only === '') {
    writeResult({
      name: 'exploration',
      command: `npm run suite -- explore orders --minutes ${minutes}`,
      figures: {
        'states of parent and kids explored': total.states,
        'steps taken': total.steps,
        'spaces exhausted': `${total.exhausted} of ${chosenSpaces.length}`,
        'states of the largest space': total.most,
        'rules bent': total.wrong,
      },
    })
  }
  return total.wrong
}

/** Tries consecutive seeds, or only the requested one. Returns the number of failures. */
async function trySeeds(label: string, tryOne: (seed: number) => string[]): Promise<number> {
  const firstSeed = seed ?? Date.now() % 2 ** 31
  const end = performance.now() + minutes * 60_000
  let [next, failures] = [firstSeed, 0]
  do {
    const lines = tryOne(next)
    // The promises of dead kids settle only in a later event loop turn.
    await new Promise((resolve) => setImmediate(resolve))
    if (lines.length > 0) {
      failures++
      console.log(`\nseed ${next}: ${lines.join('\n')}\n`)
    }
    next++
  } while (seed === undefined && failures < maxFailures && performance.now() < end)
  console.log(`${next - firstSeed} ${label} from seed ${firstSeed}: ${failures} wrong`)
  return failures
}

function simulateSeed(seed: number): string[] {
  const plan = randomPlan(seed)
  // Check every tenth simulation after each step, which takes five times as long.
  const options = { isThorough: values.seed !== undefined || seed % 10 === 0 }
  if (runSimulation(plan, options).faults.length === 0) return []
  const smallestPlan = shrink(plan, (smaller) => runSimulation(smaller, options).faults.length > 0)
  const { faults, trace } = runSimulation(smallestPlan, { ...options, isTraced: true })
  const faultSummary = smallestPlan.faults.join(', ') || 'nothing that goes wrong'
  const length = `${smallestPlan.clients} clients in ${smallestPlan.durationMs} ms, with ${faultSummary}`
  return [length, ...trace.slice(-shownTraceLines), ...new Set(faults)]
}

const modes: Readonly<Record<string, () => number | Promise<number>>> = {
  orders: searchSpaces,
  walks: () => trySeeds('walks', (seed) => walk(seed, 1_000)),
  stories: () => trySeeds('stories', simulateSeed),
}

const [kind] = positionals
for (const run of kind === undefined ? Object.values(modes) : [modes[kind]]) {
  if (run === undefined)
    throw new Error(`${kind} is none of ${Object.keys(modes).join(', ')}, real`)
  if ((await run()) > 0) process.exitCode = 1
}
