/** Asserts that two apps respond to probes the same way under preforkd as under plain Node.js. */

import type { Test } from 'tap'
import { compareApp } from './compare-app.js'
import type { Probe } from './probe.js'
import { formatDifference } from './report.js'

/** One app responds after reading the whole body, the other immediately. */
const apps = ['function', 'early'] as const

export async function checkApps(t: Test, probes: readonly Probe[]): Promise<void> {
  for (const app of apps) {
    const { defects, shortest } = await compareApp(app, probes)
    t.equal(defects.length, 0, `app ${app}: no unexplained differences from plain Node.js`)
    const [first] = defects
    if (first !== undefined) t.fail(`app ${app}: first difference: ${formatDifference(first)}`)
    if (shortest !== undefined) t.fail(`app ${app}: minimized: ${formatDifference(shortest)}`)
  }
}
