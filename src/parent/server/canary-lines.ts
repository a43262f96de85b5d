/** Formats the messages about a canary, for the log and for the caller of the reload. */

import { formatDuration } from '../../options/durations.js'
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
      : `canary: generation ${generation} runs on kid ${kid} for ${formatDuration(durationMs)}`
  return ['info', { kid, generation }, text]
}

export function canaryPassedLogLine(effect: ReportedEffectOf<'canaryPassed'>): LogLine {
  const { generation, durationMs, isPromoted, requests, errors } = effect
  const outcome = isPromoted
    ? 'was promoted'
    : `has passed ${durationMs === 0 ? 'the check' : 'its canary'}`
  const text = `generation ${generation} ${outcome}: ${errors} of ${requests} requests failed`
  return ['info', { generation, requests, errors }, text]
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
  const count = failure === 'status500' ? 'status500' : 'errors'
  const counts = `${fresh[count]} of ${fresh.requests} requests failed (old release: ${old[count]} of ${old.requests})`
  return `${counts}${failingPath === '' ? '' : `, such as ${failingPath}`}${error}`
}

function describeCrash({ kid, end, label = '' }: ExitedKid): string {
  const outcome =
    end.wasRequested && end.signal === 'SIGKILL' ? 'had to be killed' : `ended ${describeExit(end)}`
  return `kid ${kid} ${outcome}${label === '' ? '' : `, at: ${label}`}`
}
