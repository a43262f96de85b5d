/** `preforkd conform --kid COMMAND`: tests whether a kid follows the protocol, and prints a line for each case. */

import { convert } from '../../cli/configuration.js'
import { flagName } from '../../cli/flag-names.js'
import type { Texts } from '../../cli/flags.js'
import { exitCodes, UsageError } from '../../errors.js'
import { parseDuration } from '../../options/durations.js'
import { show } from '../../options/kinds.js'
import { checkOption, parseOptions } from '../../options/parse.js'
import type { Options } from '../../options/registry.js'
import { decodeLineEnds } from '../../options/rows/accepting.js'
import { conformDefaults } from './flags.js'
import { conform, type Limits, type Result, titles } from './run.js'

/** The parsed command line: which cases to run, and how. */
interface Wanted {
  readonly options: Options
  readonly limits: Limits
  /** Only cases whose title contains this text are run. Empty to run all cases. */
  readonly only: string
}

/** Runs the conformance tests and resolves to the exit code. Throws UsageError. */
export async function runConform(texts: Texts): Promise<number> {
  const { options, limits, only } = read(texts)
  const counts = { ok: 0, FAIL: 0, skip: 0 }
  // EPIPE: the reader has closed the pipe, as `head` does. The kids exit with this process.
  process.stdout.once('error', () => process.exit(exitCodes.failed))
  for await (const result of conform(options, limits, only)) {
    counts[result.outcome]++
    process.stdout.write(format(result))
  }
  const { ok, FAIL: failed, skip } = counts
  const untried = titles.filter((title) => title.includes(only)).length - ok - failed - skip
  const rest = untried === 0 ? '' : `, ${untried} not run, because the kid does not start`
  process.stdout.write(`${ok} passed, ${failed} failed, ${skip} skipped${rest}\n`)
  return failed === 0 ? exitCodes.stopped : exitCodes.failed
}

/** Formats the result of one case, followed by the kid's output if the case failed. */
function format({ title, outcome, remark, output }: Result): string {
  const first = `${outcome.padEnd(4)} ${title}`
  const rest = remark === undefined ? '' : outcome === 'ok' ? ` (${remark})` : `: ${remark}`
  return [first + rest, ...output.map((line) => `     the kid wrote: ${line}`), ''].join('\n')
}

/** Flags that `conform` shares with the server. */
const shared = ['kid', 'handler', 'protocol', 'slots', 'readyTimeout', 'acceptTimeout'] as const

function read(texts: Texts): Wanted {
  const text = (name: string) => texts.get(name) as string | undefined
  refuse(texts)
  const given: Record<string, unknown> = {}
  for (const name of shared) {
    const value = text(name)
    if (value !== undefined) given[name] = convert(name, value, flagName(name))
  }
  // Only hard timeouts matter here, so turn off the detection of late orders.
  const options = parseOptions({ ...given, kids: 1, lateAfter: 'never' })
  const done = text('doneTimeout') ?? conformDefaults.doneTimeout
  // --done-timeout is not a server option, so validate it with the rules of stopTimeout.
  checkOption('stopTimeout', done, '--done-timeout')
  return {
    options,
    limits: {
      ready: options.readyTimeout,
      accept: options.acceptTimeout,
      done: parseDuration(done),
      send: decodeLineEnds(text('send') ?? conformDefaults.send),
    },
    only: text('only') ?? '',
  }
}

function refuse(texts: Texts): void {
  if (!texts.has('kid') && !texts.has('handler')) {
    throw new UsageError('conform needs a kid to test: --kid COMMAND or --handler FILE')
  }
  for (const name of ['handler', 'protocol', 'slots']) {
    if (!texts.has('kid') || !texts.has(name)) continue
    throw new UsageError(
      `--kid and --${name} cannot be combined: --${name} is for preforkd's own kid`,
    )
  }
  const only = (texts.get('only') as string | undefined) ?? ''
  if (!titles.some((title) => title.includes(only))) {
    throw new UsageError(`--only must be part of a case's title, not ${show(only)}`)
  }
}
