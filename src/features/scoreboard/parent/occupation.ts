/** Describes what a kid is doing: the requests that it has in progress. */

import { escapeUnseen } from '../../../parent/kids/kid-output.js'
import type { Occupation } from '../../../parent/loop/attached.js'
import type { Entry } from '../entry.js'

/** The most requests that one label names. */
const mostNamed = 3

/** The label is empty if the kid has no requests. */
export function occupationOf({ running, guilty }: Entry): Occupation {
  if (guilty !== undefined) {
    const others = running.length === 1 ? '' : `, and ${running.length - 1} more`
    const label = `${escapeUnseen(guilty.text)}, whose connection raised an error${others}`
    return { label, tasks: running }
  }
  const named = running.slice(0, mostNamed).map(({ text }) => escapeUnseen(text))
  const more = running.length - named.length
  const label = more > 0 ? `${named.join(', ')} and ${more} more` : named.join(', ')
  return { label, tasks: running }
}
