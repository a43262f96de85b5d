/** Compares the two releases of a canary. All counts start when the canary began. */

import type { CanaryStatus, ComparedRelease } from '../../../parent/server/canary-status.js'
import type { KidStatus } from '../../../parent/server/status.js'
import type { RequestStatistics } from '../inputs.js'
import { isKidUp } from './health.js'

export interface ReleaseReport extends ComparedRelease {
  /** The number of its kids that are serving. */
  readonly kids: number
  /** `errors` divided by `requests`, from 0 to 1. */
  readonly errorRate: number
  /** Response times in milliseconds; null if unknown. */
  readonly p50: number | null
  readonly p99: number | null
  /** The average RSS of its kids in bytes; 0 if unknown. */
  readonly rssPerKid: number
}

export interface CanaryReport extends CanaryStatus {
  readonly new: ReleaseReport
  readonly old: ReleaseReport
}

type MeasuredKid = Pick<KidStatus, 'generation' | 'state'> & { readonly rss: number }

/** Returns null if no canary is running. */
export function buildCanaryReport(
  requests: RequestStatistics,
  canary: CanaryStatus | undefined,
  kids: readonly MeasuredKid[],
): CanaryReport | null {
  if (canary === undefined) return null
  const buildReport = (name: 'new' | 'old'): ReleaseReport => {
    const release = canary[name]
    const servingKids = kids.filter((kid) => kid.generation === release.generation && isKidUp(kid))
    const rssValues = servingKids.map(({ rss }) => rss).filter((rss) => rss > 0)
    const totalRss = rssValues.reduce((sum, rss) => sum + rss, 0)
    const responseTime = (fraction: number) => {
      const timeMs = requests.canaryResponseTime(name, fraction)
      return timeMs === undefined ? null : Math.round(10 * timeMs) / 10
    }
    return {
      ...release,
      kids: servingKids.length,
      errorRate: release.errors / Math.max(1, release.requests),
      p50: responseTime(0.5),
      p99: responseTime(0.99),
      rssPerKid: Math.round(totalRss / Math.max(1, rssValues.length)),
    }
  }
  return { ...canary, new: buildReport('new'), old: buildReport('old') }
}
