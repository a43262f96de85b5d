/** Formats the messages about a canary, for the log and for the caller of the reload. */

import type { CheckResult, SkipReason } from '../../core/rollout/rollout-record.js'
import {
  type Assessment,
  assessRelease,
  countErrors,
  type ResponseCounts,
} from '../../core/rollout/verdict.js'
import { stringifyDuration } from '../../options/durations.js'
import {
  describeExit,
  type ExitedKid,
  type LogLine,
  type ReportedEffectOf,
} from '../reporting/log-lines.js'

export function canaryUpLogLine({
  generation,
  kid,
  durationMs,
}: ReportedEffectOf<'canaryUp'>): LogLine {
  const text =
    durationMs === 0
      ? `checking generation ${generation} on real traffic, with kid ${kid}`
      : `canary: generation ${generation} runs on kid ${kid} for ${stringifyDuration(durationMs)}`
  return ['info', { event: 'canary.started', kid, generation }, text]
}

export function canaryAcceptedLogLine(effect: ReportedEffectOf<'canaryAccepted'>): LogLine {
  const { generation, durationMs, isPromoted, evidence } = effect
  const fields = {
    generation,
    requests: evidence.fresh.requests,
    errors: countErrors(evidence.fresh),
  }
  const { verdict, detail } = describeCheck(evidence)
  if (isPromoted)
    return [
      'info',
      { event: 'canary.promoted', ...fields },
      `generation ${generation} was promoted: ${detail}`,
    ]
  if (verdict === 'passed') {
    const check = durationMs === 0 ? 'the check' : 'its canary'
    return [
      'info',
      { event: 'canary.passed', ...fields },
      `generation ${generation} has passed ${check}: ${detail}`,
    ]
  }
  return [
    'info',
    { event: 'canary.inconclusive', ...fields },
    `generation ${generation} was not checked: ${detail}`,
  ]
}

/** What a reload knows about the release that it has deployed. */
export interface CheckReport {
  readonly verdict: 'passed' | 'not checked'
  /** The counts, or why there was no check. */
  readonly detail: string
}

const skipTexts: Record<Exclude<SkipReason, 'notRequested'>, string> = {
  noOldKids: 'no old kid was serving',
  noTraffic: 'there was no traffic',
  acceptsItself: 'the server accepts its connections itself',
  mixedReleases: 'the last reload left kids of two releases running',
  interrupted: 'the check was interrupted',
}

/** `whyNotRequested` is used if the reload did not ask for a check. */
export function describeCheck(check: CheckResult, whyNotRequested = ''): CheckReport {
  if ('skipped' in check) {
    const detail = check.skipped === 'notRequested' ? whyNotRequested : skipTexts[check.skipped]
    return { verdict: 'not checked', detail }
  }
  const { fresh, old } = check
  const crashes =
    fresh.crashes === 0 ? '' : `; crashes: ${fresh.crashes} (old release: ${old.crashes})`
  const counts = describeCounts(fresh, old)
  const assessment = assessRelease(check)
  const details: Record<Assessment, string> = {
    passed: counts,
    noRequests:
      old.requests === 0
        ? skipTexts.noTraffic
        : `no request reached the new release (old release: ${old.requests})`,
    noGoodResponse: `no good response; ${counts}`,
    inconclusive: `too little evidence; ${counts}`,
    noStatusCodes: `only crashes can be detected for this server; connections: ${fresh.requests}`,
  }
  const verdict = assessment === 'passed' ? 'passed' : 'not checked'
  return { verdict, detail: details[assessment] + crashes }
}

/** Such as `3 of 20 requests failed, 2 got no response (old release: 0 of 21)`. */
function describeCounts(fresh: ResponseCounts, old: ResponseCounts): string {
  const describeOthers = ({ timedOut, overdue, neutral }: ResponseCounts) =>
    (timedOut + overdue === 0 ? '' : `, ${timedOut + overdue} got no response`) +
    (neutral === 0 ? '' : `, ${neutral} got 503 or similar`)
  const oldCounts = `${old.failed} of ${old.requests}${describeOthers(old)}`
  return `${fresh.failed} of ${fresh.requests} requests failed${describeOthers(fresh)} (old release: ${oldCounts})`
}

/** Describes the evidence against a release. `crashed` is the last of its kids that died. */
export function describeCanaryFailure(
  { failure, fresh, old, failingPath }: ReportedEffectOf<'canaryFailed'>,
  crashedKid: ExitedKid | undefined,
  lastError: string | undefined,
): string {
  const error = lastError === undefined ? '' : `; last error: ${lastError}`
  if (failure === 'crashes') {
    const counts = `${fresh.crashes} new kids crashed or hung under traffic (old release: ${old.crashes})`
    return `${counts}${crashedKid === undefined ? '' : `; ${describeCrash(crashedKid)}`}${error}`
  }
  return `${describeCounts(fresh, old)}${failingPath === '' ? '' : `, such as ${failingPath}`}${error}`
}

function describeCrash({ kid, end, label = '' }: ExitedKid): string {
  const outcome =
    end.wasRequested && end.signal === 'SIGKILL' ? 'had to be killed' : `ended ${describeExit(end)}`
  return `kid ${kid} ${outcome}${label === '' ? '' : `, at: ${label}`}`
}
