/** Formats the messages about a canary, for the log and for the caller of the reload. */

import type { CheckResult, CheckSkipReason } from '../../core/rollout/rollout-record.js'
import {
  assessRelease,
  countErrors,
  type ReleaseAssessment,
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
    requests: evidence.candidate.requests,
    errors: countErrors(evidence.candidate),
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

const skipReasonTexts: Record<Exclude<CheckSkipReason, 'notRequested'>, string> = {
  noOldKids: 'no old kid was serving',
  noTraffic: 'there was no traffic',
  acceptsItself: 'the server accepts its connections itself',
  mixedReleases: 'the last reload left kids of two releases running',
  interrupted: 'the check was interrupted',
}

/** `whyNotRequested` is used if the reload did not ask for a check. */
export function describeCheck(check: CheckResult, whyNotRequested = ''): CheckReport {
  if ('skipReason' in check) {
    const detail =
      check.skipReason === 'notRequested' ? whyNotRequested : skipReasonTexts[check.skipReason]
    return { verdict: 'not checked', detail }
  }
  const { candidate, old } = check
  const crashes =
    candidate.crashes === 0 ? '' : `; crashes: ${candidate.crashes} (old release: ${old.crashes})`
  const counts = describeCounts(candidate, old)
  const assessment = assessRelease(check)
  const details: Record<ReleaseAssessment, string> = {
    passed: counts,
    noRequests:
      old.requests === 0
        ? skipReasonTexts.noTraffic
        : `no request reached the new release (old release: ${old.requests})`,
    noGoodResponse: `no good response; ${counts}`,
    inconclusive: `too little evidence; ${counts}`,
    noStatusCodes: `only crashes can be detected for this server; connections: ${candidate.requests}`,
  }
  const verdict = assessment === 'passed' ? 'passed' : 'not checked'
  return { verdict, detail: details[assessment] + crashes }
}

/** Such as `3 of 20 requests failed, 2 got no response (old release: 0 of 21)`. */
function describeCounts(candidate: ResponseCounts, old: ResponseCounts): string {
  const describeOthers = ({ timedOut, overdue, intentional5xx }: ResponseCounts) =>
    (timedOut + overdue === 0 ? '' : `, ${timedOut + overdue} got no response`) +
    (intentional5xx === 0 ? '' : `, ${intentional5xx} got 503 or similar`)
  const oldCounts = `${old.failed} of ${old.requests}${describeOthers(old)}`
  return `${candidate.failed} of ${candidate.requests} requests failed${describeOthers(candidate)} (old release: ${oldCounts})`
}

/** Describes the evidence against a release. `crashed` is the last of its kids that died. */
export function describeCanaryFailure(
  { failure, candidate, old, failingPath }: ReportedEffectOf<'canaryFailed'>,
  crashedKid: ExitedKid | undefined,
  lastError: string | undefined,
): string {
  const error = lastError === undefined ? '' : `; last error: ${lastError}`
  if (failure === 'crashes') {
    const counts = `${candidate.crashes} new kids crashed or hung under traffic (old release: ${old.crashes})`
    return `${counts}${crashedKid === undefined ? '' : `; ${describeCrash(crashedKid)}`}${error}`
  }
  return `${describeCounts(candidate, old)}${failingPath === '' ? '' : `, such as ${failingPath}`}${error}`
}

function describeCrash({ kid, exit, label = '' }: ExitedKid): string {
  const outcome =
    exit.wasRequested && exit.signal === 'SIGKILL'
      ? 'had to be killed'
      : `ended ${describeExit(exit)}`
  return `kid ${kid} ${outcome}${label === '' ? '' : `, at: ${label}`}`
}
