/** Describes an upgrade for `preforkd status` and the status page. Pure. */

import { formatDuration, formatTimestamp, pluralize } from '../../../common/format.js'
import type { ShownReport } from './redact.js'
import type { UpgradeReport } from './upgrade-report.js'

/** The text that follows the label `upgrade`. */
export function describeUpgrade({ state, at, reason }: UpgradeReport, report: ShownReport): string {
  const { now, runningReload } = report
  const time = formatTimestamp(at, now)
  switch (state) {
    case 'running':
      return `in progress for ${formatDuration(now - at, 'short')}: ${describeUpgradeStep(report)}`
    case 'handedOver':
      return `completed at ${time}: a new parent has taken over, and this one drains`
    case 'completed':
      return `completed at ${time}: this parent has taken over`
    default: {
      const result = runningReload === 'restore' ? 'is starting its kids again' : 'was kept'
      return `failed at ${time}, so the old parent ${result}${reason ? `: ${reason}` : ''}`
    }
  }
}

function describeUpgradeStep({ phase, kids, predrain, slowStart }: ShownReport): string {
  if (kids.length > 0 && (phase === 'parked' || predrain))
    return `the new parent is waiting for ${pluralize(kids.length, 'older kid')} to exit`
  return slowStart?.replace(/^upgrade: /, '') ?? 'the new parent is starting'
}
