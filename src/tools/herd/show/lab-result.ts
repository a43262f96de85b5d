/** What `preforkd herd --json` prints. Pure. */

import type { ResultLine, RunLine } from '../results.js'
import type { Summary } from '../statistics/statistics.js'
import type { StrategyName } from '../strategies.js'
import { formatUnavailable } from '../text-tables.js'
import { commonMetrics, summarizeMetric } from './aggregate.js'
import { describeMissingMeasurements } from './missing-measurements.js'
import { buildVerdict, type Finding } from './verdict.js'

/** The fields are documented in docs/herd.md. */
export interface LabResult {
  readonly verdict: string
  readonly strategies: readonly {
    readonly strategy: StrategyName
    readonly herd: Finding['herd']
    readonly kids: number
    readonly switchesPerConnection: Summary | null
  }[]
  readonly warnings: readonly string[]
  readonly records: readonly ResultLine[]
}

/** Adds the verdict and its caveats to the records of a run. */
export function buildLabResult(records: readonly [RunLine, ...ResultLine[]]): LabResult {
  const { caption, findings, warning } = buildVerdict(records)
  return {
    verdict: caption,
    strategies: findings.map(({ cell, herd }) => ({
      strategy: cell.strategy,
      herd,
      kids: cell.kids,
      switchesPerConnection: summarizeMetric(cell, commonMetrics.switches),
    })),
    warnings: [
      ...(warning === undefined ? [] : [warning]),
      ...formatUnavailable(records),
      ...describeMissingMeasurements(records[0], records),
    ],
    records,
  }
}
