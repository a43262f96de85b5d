/** Renders the timelines of a run as text, side by side. The lab prints them last in a terminal. */

import type { ResultLine } from '../../results.js'
import { strategyNames } from '../../strategies.js'
import { timelineText } from './timeline-plot.js'

const timelinesPerRow = 3
const columnWidth = 46
/** More kids than this would fill pages of the terminal. The HTML report still shows them. */
const maxKids = 16

/** Formats three timelines per row, with one line per kid. Returns undefined if there are none. */
export function formatTimelines(lines: readonly ResultLine[]): string | undefined {
  const timelines = lines
    .filter((line) => line.type === 'timeline')
    .filter(({ kids, wakes }) => kids <= maxKids && wakes.length > 0)
    .sort((a, b) => strategyNames.indexOf(a.strategy) - strategyNames.indexOf(b.strategy))
    .map((line) => [line.strategy, ...timelineText(line)])
  if (timelines.length === 0) return undefined
  const rows: string[] = []
  for (let first = 0; first < timelines.length; first += timelinesPerRow) {
    const group = timelines.slice(first, first + timelinesPerRow)
    const maxHeight = Math.max(...group.map(({ length }) => length))
    for (let row = 0; row < maxHeight; row++) {
      rows.push(
        `  ${group.map((timeline) => (timeline[row] ?? '').padEnd(columnWidth)).join('')}`.trimEnd(),
      )
    }
  }
  return [
    'who woke: one line for each kid, one column for each connection; \u25cf woke and got it, \u25cb woke for nothing',
    ...rows,
  ].join('\n')
}
