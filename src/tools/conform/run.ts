/** Runs all cases on a kid, one after the other. The command `preforkd conform` prints the results. */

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
  /** After a failure, what was expected and what came. Otherwise a remark, or undefined. */
  readonly remark: string | undefined
  /** After a failure: the last lines of the kid's standard output and error. */
  readonly output: readonly string[]
}

/** A version of the protocol that does not exist. */
const otherVersion = '0'

/** The titles of all cases, in order. */
export const titles: readonly string[] = cases.map(({ title }) => title)

/**
 * Runs the cases whose titles contain `only`. Stops early if no kid comes up. `options` say which kid to start. If a case
 * ends its kid, the next case starts a new one.
 *
 * Throws ListenError or SystemError if this system fails, not the kid.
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
      // A kid that has said that it leaves may do so, so start another.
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
      // The next kid would not come up either, and each would take its full time.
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
 * The options for a kid that is told another version of the protocol. undefined for preforkd's own kid, whose command the
 * user does not choose.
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
