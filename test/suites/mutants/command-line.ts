/** The arguments and the output of `npm run suite -- mutants`. */

import { parseArgs } from 'node:util'
import { writeResult } from '../faults/results.js'
import type { ChosenMutation } from './choose.js'

export interface Outcome {
  /** `undecided`: the time ran out before all tests that reach the mutant had run. */
  readonly result: 'killed' | 'survived' | 'undecided'
  readonly detail: string
}

/** `only` and `tests` are prefixes of paths. */
export function parseCommandLine() {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: String(Date.now() % 2 ** 31) },
      count: { type: 'string', default: '60' },
      only: { type: 'string', multiple: true, default: ['src/'] },
      tests: { type: 'string', multiple: true, default: [] },
    },
  })
  return { ...values, seed: Number(values.seed), count: Number(values.count) }
}

const abbreviate = (text: string) => text.replace(/\s+/g, ' ').slice(0, 100)

/** Prints each outcome as it is added, and finally the mutants that were not killed. */
export function beginReport(seed: number, mutants: number) {
  if (mutants === 0) throw new Error('--only and --count select no mutant')
  console.log(`${mutants} mutants, seed ${seed}`)
  const notKilled: string[] = []
  return {
    add({ file, line, kind, before, text }: ChosenMutation, { result, detail }: Outcome): void {
      const change = `${abbreviate(before)} → ${abbreviate(text)}`
      const summary = `${result.padEnd(9)} ${file}:${line} ${kind}: ${change}`
      if (result !== 'killed') notKilled.push(summary)
      console.log(`${summary}\n          ${abbreviate(detail)}`)
    },
    finish(): void {
      const killed = mutants - notKilled.length
      console.log([`${killed} of ${mutants} mutants killed, seed ${seed}`, ...notKilled].join('\n'))
      const command = ['npm run suite -- mutants', ...process.argv.slice(2), '--seed', seed].join(
        ' ',
      )
      writeResult({ name: 'mutants', command, figures: { mutants, killed } })
      if (notKilled.length > 0) process.exitCode = 1
    },
  }
}
