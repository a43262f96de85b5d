/** Formats the messages about a canary, for the log and for the caller of the reload. */

import { pluralize } from '../../common/format.js'
import type { CheckResult, CheckSkipReason } from '../../core/rollout/rollout-record.js'
import {
  assessRelease,
  type CanaryEvidence,
  countErrors,
  minRequestsToJudge,
  minResponsesToExcuseFailures,
  type ReleaseAssessment,
  type ResponseCounts,
} from '../../core/rollout/verdict.js'
import { stringifyDuration } from '../../options/durations.js'
import type { Options } from '../../options/registry.js'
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
  const release = `generation ${generation}`
  const report = describeCheck(evidence)
  const isWorse = report.verdict === 'did worse'
  if (isPromoted) {
    const text = `${release} was promoted: ${isWorse ? 'it did worse than the old release; ' : ''}${report.detail}`
    return ['info', { event: 'canary.promoted', ...fields }, text]
  }
  if (report.verdict === 'passed') {
    const text = `${release} has passed ${durationMs === 0 ? 'the check' : 'its canary'}: ${report.detail}`
    return ['info', { event: 'canary.passed', ...fields }, text]
  }
  const level = isWorse ? 'warn' : 'info'
  return [level, { event: 'canary.inconclusive', ...fields }, summarizeCheck(release, report)]
}

/** What a reload knows about the release that it has deployed. */
export interface CheckReport {
  readonly verdict: 'passed' | 'did worse' | 'not checked'
  /** The counts, or why there was no check. */
  readonly detail: string
}

const verdictTexts: Record<CheckReport['verdict'], string> = {
  passed: 'passed the check',
  'did worse': 'did worse than the old release',
  'not checked': 'was not checked',
}

/** One sentence with the release, its verdict and the evidence. */
export function summarizeCheck(release: string, { verdict, detail }: CheckReport): string {
  return `${release} ${verdictTexts[verdict]}: ${detail}`
}

const skipReasonTexts: Record<Exclude<CheckSkipReason, 'notRequested'>, string> = {
  noOldKids: 'no old kid was serving',
  // There may be traffic all the same: older requests, or HTTP/2 `stream` events, as in gRPC.
  noTraffic: 'the reload saw no request that it can judge',
  acceptsItself: 'the server accepts its connections itself',
  mixedReleases: 'the last reload left kids of two releases running',
  interrupted: 'the check was interrupted',
}

/** `whyNotRequested` is used if the reload did not ask for a check. */
export function describeCheck(check: CheckResult, whyNotRequested = ''): CheckReport {
  if ('skipReason' in check) {
    const texts = { ...skipReasonTexts, notRequested: whyNotRequested }
    return { verdict: 'not checked', detail: texts[check.skipReason] }
  }
  const { candidate, old, countsResponses, countsConnections, guardReason } = check
  const crashes =
    candidate.crashes === 0 ? '' : `; crashes: ${candidate.crashes} (old release: ${old.crashes})`
  const counts =
    countsResponses || countsConnections
      ? describeCounts(check)
      : `connections: ${candidate.requests}`
  const goodName = countsConnections ? 'good connection' : 'good response'
  const good = pluralize(candidate.succeeded, goodName)
  const isOnlyOpen = countsConnections && candidate.unfinished === candidate.requests
  const noneGood = isOnlyOpen ? 'no connection has ended yet' : `no ${goodName}`
  const guard =
    guardReason === undefined
      ? ''
      : `a new kid used too much memory and was replaced (${guardReason}); `
  const assessment = assessRelease(check)
  const details: Record<ReleaseAssessment, string> = {
    passed: counts,
    noRequests:
      old.requests === 0
        ? skipReasonTexts.noTraffic
        : `no request reached the new release (old release: ${old.requests})`,
    noStatusCodes: `only crashes can be detected for this server; ${counts}`,
    replacedByGuard: guard + counts,
    bothCrash: `kids of both releases crashed; ${counts}`,
    tooFewGood: `only ${good}, and it takes ${minRequestsToJudge} to pass; ${counts}`,
    mostlyNotGood:
      candidate.succeeded === 0
        ? `${noneGood}; ${counts}`
        : `only ${good}, and it takes more than half to pass; ${counts}`,
    noBaseline: `the old release answered no request to compare with; ${counts}`,
    tooFewToCompare: `both releases had failures, and it takes ${minResponsesToExcuseFailures} results to compare them; ${counts}`,
    worseThanOld: `the check could not tell whether its code is at fault; ${guard}${counts}`,
  }
  const detail = details[assessment] + crashes
  if (assessment === 'passed') return { verdict: 'passed', detail }
  return { verdict: assessment === 'worseThanOld' ? 'did worse' : 'not checked', detail }
}

type ComparedCounts = Pick<CanaryEvidence, 'candidate' | 'old' | 'countsConnections'>

/** Such as `3 of 20 requests failed, 2 got no response (old release: 0 of 21)`. */
function describeCounts({ candidate, old, countsConnections }: ComparedCounts): string {
  if (countsConnections) return describeConnectionCounts(candidate, old)
  const [[count, outcome] = [0, 'failed'], ...others] = listProblems(candidate)
  const oldOthers = listProblems(old).filter(([, each]) => each !== 'failed')
  const format = (problems: Problem[]) => problems.map((each) => `, ${each.join(' ')}`).join('')
  const oldCounts = `${old.failed} of ${old.requests}${outcome === 'failed' ? '' : ' failed'}`
  return `${count} of ${candidate.requests} requests ${outcome}${format(others)}${describeInProgress(candidate)} (old release: ${oldCounts}${format(oldOthers)}${describeInProgress(old)})`
}

/** Such as `3 of 20 connections failed, 2 still open (old release: 0 of 21)`. */
function describeConnectionCounts(candidate: ResponseCounts, old: ResponseCounts): string {
  const { failed, requests, intentional5xx, unfinished } = candidate
  const unknown = intentional5xx === 0 ? '' : `, ${intentional5xx} had an unknown result`
  const open = unfinished === 0 ? '' : `, ${unfinished} still open`
  return `${failed} of ${requests} connections failed${unknown}${open} (old release: ${old.failed} of ${old.requests})`
}

/** Requests that take unusually long, but have not failed. */
function describeInProgress({ overdue, stalled }: ResponseCounts): string {
  return overdue > stalled ? `, ${overdue - stalled} still in progress` : ''
}

type Problem = readonly [count: number, outcome: string]

function listProblems(counts: ResponseCounts): Problem[] {
  const problems: Problem[] = [
    [counts.failed, 'failed'],
    [counts.timedOut + counts.stalled, 'got no response'],
    [counts.intentional5xx, 'got 503 or similar'],
    [counts.unfinished, 'got a response that had not ended'],
  ]
  return problems.filter(([count]) => count > 0)
}

/** Describes the evidence against a release. `crashedKid` is its last kid that died. */
export function describeCanaryFailure(
  effect: ReportedEffectOf<'canaryFailed'>,
  crashedKid: ExitedKid | undefined,
  lastError: string | undefined,
): string {
  const { failure, candidate, old, failingPath, drainedKid } = effect
  const move =
    drainedKid === undefined ? '' : `; kid ${drainedKid} was drained to make its clients reconnect`
  const error = lastError === undefined ? '' : `; last error: ${lastError}`
  if (failure === 'crashes') {
    const counts = `${pluralize(candidate.crashes, 'new kid')} crashed or hung under traffic (old release: ${old.crashes})`
    return `${counts}${crashedKid === undefined ? '' : `; ${describeCrash(crashedKid)}`}${move}${error}`
  }
  return `${describeCounts(effect)}${failingPath === '' ? '' : `, such as ${failingPath}`}${move}${error}`
}

/** What the user can do about a rejected release that is in fact good. */
export function describeWayToDeploy(
  { failure, candidate, drainedKid }: ReportedEffectOf<'canaryFailed'>,
  { serves }: Pick<Options, 'serves'>,
): string {
  const force = 'to deploy it anyway, use preforkd reload --force'
  const mayBeCold =
    drainedKid !== undefined || candidate.timedOut + candidate.overdue > candidate.failed
  if (failure !== 'failures' || !mayBeCold) return force
  const remedy =
    serves.kind !== 'app'
      ? 'do that in its setup function'
      : "use --wait-ready, and call process.send('ready') when it is done"
  return `if it needs time to warm up, ${remedy}; ${force}`
}

function describeCrash({ kid, exit, label = '' }: ExitedKid): string {
  const outcome =
    exit.wasRequested && exit.signal === 'SIGKILL'
      ? 'had to be killed'
      : `ended ${describeExit(exit)}`
  return `kid ${kid} ${outcome}${label === '' ? '' : `, at: ${label}`}`
}
