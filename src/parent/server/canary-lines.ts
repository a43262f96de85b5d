/** Formats the messages about a canary, for the log and for the caller of the reload. */

import { formatDuration } from '../../options/durations.js'
import { describeEnd, type EndedKid, type LogLine, type NewsOf } from '../news/log-lines.js'

export function canaryUpLine({ generation, kid, durationMs }: NewsOf<'canaryUp'>): LogLine {
  const text =
    durationMs === 0
      ? `checking generation ${generation} on real traffic, with kid ${kid}`
      : `canary: generation ${generation} runs on kid ${kid} for ${formatDuration(durationMs)}`
  return ['info', { kid, generation }, text]
}

export function canaryPassedLine(news: NewsOf<'canaryPassed'>): LogLine {
  const { generation, durationMs, isPromoted, requests, errors } = news
  const how = isPromoted
    ? 'was promoted'
    : `has passed ${durationMs === 0 ? 'the check' : 'its canary'}`
  const text = `generation ${generation} ${how}: ${errors} of ${requests} requests failed`
  return ['info', { generation, requests, errors }, text]
}

/** Describes the evidence against a release. `crashed` is the last of its kids that died. */
export function describeFailure(
  { failure, fresh, old, failingPath }: NewsOf<'canaryFailed'>,
  crashed: EndedKid | undefined,
  lastError: string | undefined,
): string {
  const error = lastError === undefined ? '' : `; last error: ${lastError}`
  if (failure === 'crashes') {
    const counts = `${fresh.crashes} new kids crashed or hung under traffic (old release: ${old.crashes})`
    return `${counts}${crashed === undefined ? '' : `; ${describeCrash(crashed)}`}${error}`
  }
  const count = failure === 'status500' ? 'status500' : 'errors'
  const counts = `${fresh[count]} of ${fresh.requests} requests failed (old release: ${old[count]} of ${old.requests})`
  return `${counts}${failingPath === '' ? '' : `, such as ${failingPath}`}${error}`
}

function describeCrash({ kid, end, label = '' }: EndedKid): string {
  const how =
    end.asked && end.signal === 'SIGKILL' ? 'had to be killed' : `ended ${describeEnd(end)}`
  return `kid ${kid} ${how}${label === '' ? '' : `, at: ${label}`}`
}
