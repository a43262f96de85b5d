/**
 * `preforkd conform --kid COMMAND`: tests whether a kid follows the protocol, and prints a line for
 * each case.
 */

import { exitCodes, UsageError } from '../../common/errors.js'
import { decodeEscapes } from '../../options/definitions/accepting.js'
import { parseDuration } from '../../options/durations.js'
import { describeValue } from '../../options/option-kinds.js'
import { flagName, type OptionTexts, parseOptionText } from '../../options/option-text.js'
import { checkOption, parseOptions } from '../../options/parse.js'
import type { Options } from '../../options/registry.js'
import { conformDefaults } from './flags.js'
import { type CaseResult, type HarnessSettings, runConformanceCases, selectCases } from './run.js'

/** The parsed command line: which cases to run, and how. */
interface ConformSettings {
  readonly options: Options
  readonly harnessSettings: HarnessSettings
  /** Only cases whose title contains this text are run. Empty to run all cases. */
  readonly titleFilter: string
}

/** Runs the conformance tests and resolves to the exit code. Throws UsageError. */
export async function runConform(flagValues: OptionTexts): Promise<number> {
  const { options, harnessSettings, titleFilter } = parseConformFlags(flagValues)
  const counts = { ok: 0, FAIL: 0, skip: 0 }
  // EPIPE: the reader has closed the pipe, as `head` does. The kids exit with this process.
  process.stdout.once('error', () => process.exit(exitCodes.failed))
  for await (const result of runConformanceCases(options, harnessSettings, titleFilter)) {
    counts[result.outcome]++
    process.stdout.write(formatResult(result))
  }
  const { ok, FAIL: failed, skip } = counts
  const notRun = selectCases(titleFilter).length - ok - failed - skip
  const suffix = notRun === 0 ? '' : `, ${notRun} not run, because the kid does not start`
  process.stdout.write(`${ok} passed, ${failed} failed, ${skip} skipped${suffix}\n`)
  return failed === 0 ? exitCodes.stopped : exitCodes.failed
}

/** Formats the result of one case, followed by the kid's output if the case failed. */
function formatResult({ title, outcome, remark, output }: CaseResult): string {
  const firstLine = `${outcome.padEnd(4)} ${title}`
  const suffix = remark === undefined ? '' : outcome === 'ok' ? ` (${remark})` : `: ${remark}`
  return [firstLine + suffix, ...output.map((line) => `     the kid wrote: ${line}`), ''].join('\n')
}

/** Flags that `conform` shares with the server. */
const serverFlags = [
  'kid',
  'handler',
  'protocol',
  'slots',
  'readyTimeout',
  'acceptTimeout',
] as const

function parseConformFlags(flagValues: OptionTexts): ConformSettings {
  const flagValue = (name: string) => flagValues.get(name) as string | undefined
  validateFlags(flagValues)
  const input: Record<string, unknown> = {}
  for (const name of serverFlags) {
    const value = flagValue(name)
    if (value !== undefined) input[name] = parseOptionText(name, value, flagName(name))
  }
  // Only hard timeouts matter here, so turn off the detection of late orders.
  const options = parseOptions({ ...input, kids: 1, lateAfter: 'never' })
  const doneTimeoutMs = flagValue('doneTimeout') ?? conformDefaults.doneTimeout
  // --done-timeout is not a server option, so validate it with the rules of stopTimeout.
  checkOption('stopTimeout', doneTimeoutMs, '--done-timeout')
  return {
    options,
    harnessSettings: {
      readyTimeoutMs: options.readyTimeout,
      acceptTimeoutMs: options.acceptTimeout,
      doneTimeoutMs: parseDuration(doneTimeoutMs),
      requestText: decodeEscapes(flagValue('send') ?? conformDefaults.send),
    },
    titleFilter: flagValue('only') ?? '',
  }
}

function validateFlags(flagValues: OptionTexts): void {
  if (!flagValues.has('kid') && !flagValues.has('handler')) {
    throw new UsageError('conform needs a kid to test: --kid COMMAND or --handler FILE')
  }
  for (const name of ['handler', 'protocol', 'slots']) {
    if (!flagValues.has('kid') || !flagValues.has(name)) continue
    throw new UsageError(
      `--kid and --${name} cannot be combined: --${name} is for preforkd's own kid`,
    )
  }
  const onlyFilter = (flagValues.get('only') as string | undefined) ?? ''
  if (selectCases(onlyFilter).length === 0) {
    throw new UsageError(`--only must be part of a case's title, not ${describeValue(onlyFilter)}`)
  }
}
