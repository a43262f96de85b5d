/** Formats the result of `preforkd ctl leaks`. Pure. */

import { formatBytes } from '../../common/format.js'
import type { KidLeaks } from '../../parent/reporting/feature-stats.js'

export function formatLeakReport({ kids }: { readonly kids: readonly KidLeaks[] }): string {
  return kids.map(formatKidLeaks).join('')
}

function formatKidLeaks({ kid, sample }: KidLeaks): string {
  if (sample === undefined) return `kid ${kid}: not checked, because it has exited or is blocked\n`
  const { seconds, heapUsed, heapLimit, growth } = sample
  const heap = `heap at ${formatBytes(heapUsed)} of ${formatBytes(heapLimit)}`
  const lines = growth.length === 0 ? ['too little to name'] : growth
  const title = `kid ${kid}: ${heap}; allocated in the last ${seconds} s and still alive:`
  return `${title}\n${lines.map((line) => `  ${line}\n`).join('')}`
}
