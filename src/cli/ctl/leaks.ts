/** Formats the result of `preforkd ctl leaks`. Pure. */

import type { KidLeaks } from '../../parent/reporting/figures.js'

export function leaksText({ kids }: { readonly kids: readonly KidLeaks[] }): string {
  return kids.map(kidLeaksText).join('')
}

function kidLeaksText({ kid, sample }: KidLeaks): string {
  if (sample === undefined) return `kid ${kid}: not checked, because it has exited or is blocked\n`
  const { seconds, heapUsed, heapLimit, growth } = sample
  const heap = `heap at ${Math.round(heapUsed / 1e6)} of ${Math.round(heapLimit / 1e6)} MB`
  const lines = growth.length === 0 ? ['too little to name'] : growth
  const title = `kid ${kid}: ${heap}; allocated in the last ${seconds} s and still alive:`
  return `${title}\n${lines.map((line) => `  ${line}\n`).join('')}`
}
