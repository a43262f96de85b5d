/**
 * Runs the conformance cases against a kid, one after another. `preforkd conform` prints the
 * results.
 */

import type { Options } from '../../options/registry.js'
import { environmentNames } from '../../protocol/limits.js'
import type { Case } from './case.js'
import { cases } from './cases.js'
import { Failure } from './driven-kid.js'
import { type Limits, Trial } from './trial.js'

export type { Limits } from './trial.js'

/** The result of a case. */
export interface Result {
  readonly title: string
  readonly outcome: 'ok' | 'FAIL' | 'skip'
  /** For a failure, the expected and the actual behavior. Otherwise an optional remark. */
  readonly remark: string | undefined
  /** For a failure, the last lines of the kid's stdout and stderr. */
  readonly output: readonly string[]
}

/** A protocol version that does not exist. */
const otherVersion = '0'

/** The titles of all cases, in order. */
export const titles: readonly string[] = cases.map(({ title }) => title)

/**
 * Runs the cases whose titles contain `only`, against the kid that `options` describe. If a case
 * ends its kid, the next case spawns a new one. Stops early if a kid does not come up.
 *
 * Throws ListenError or SystemError for failures of the system, as opposed to the kid.
 */
export async function* conform(
  options: Options,
  limits: Limits,
  only = '',
): AsyncGenerator<Result> {
  let trial: Trial | undefined
  let number = 0
  try {
    for (const each of cases.filter(({ title }) => title.includes(only))) {
      const { title, start, ends } = each
      const started = start === 'other version' ? ofOtherVersion(options) : options
      if (started === undefined) {
        yield { title, outcome: 'skip', remark: "this is preforkd's own kid", output: [] }
        continue
      }
      // A kid that has sent `leaving` may exit at any time, so spawn a new one.
      if (start !== undefined || trial?.kid.saidLeaving) {
        await trial?.dispose()
        trial = undefined
      }
      trial ??= await Trial.begin(started, ++number, limits)
      const { kid } = trial
      const result = await tryCase(each, trial)
      const failed = result.outcome === 'FAIL'
      if (failed || (ends && result.outcome === 'ok')) {
        await trial.dispose()
        trial = undefined
      }
      yield { title, ...result, output: failed ? [...kid.output] : [] }
      // The next kids would not come up either, and each would cost the full ready timeout.
      if (failed && kid.slots === 0 && !(start && ends)) return
    }
  } finally {
    await trial?.dispose()
  }
}

async function tryCase(each: Case, trial: Trial): Promise<Pick<Result, 'outcome' | 'remark'>> {
  try {
    if (each.start === undefined) {
      await trial.ready()
      trial.kid.forget()
    }
    const reason = each.skip?.(trial)
    if (reason !== undefined) return { outcome: 'skip', remark: reason }
    const remark = await each.run(trial)
    if (!each.ends) trial.kid.check()
    return { outcome: 'ok', remark }
  } catch (error) {
    if (!(error instanceof Failure)) throw error
    return { outcome: 'FAIL', remark: error.message }
  }
}

/**
 * Returns options that start the kid with an unsupported protocol version. Returns undefined for
 * preforkd's own kid, whose command is not the user's.
 */
function ofOtherVersion(options: Options): Options | undefined {
  const { serves } = options
  const change = ['env', `${environmentNames.protocol}=${otherVersion}`]
  if (serves.kind !== 'kid') return undefined
  const { command } = serves
  const changed =
    typeof command === 'string' ? `${change.join(' ')} ${command}` : [...change, ...command]
  return { ...options, serves: { kind: 'kid', command: changed } }
}
