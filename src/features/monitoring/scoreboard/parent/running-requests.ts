/** Describes what a kid is doing: the requests that it has in progress. */

import { escapeInvisibleCharacters } from '../../../../parent/kids/kid-output.js'
import type { KidActivity } from '../../../../parent/loop/features.js'
import type { ScoreboardEntry } from '../entry.js'

/** The most requests that one label names. */
const maxListedRequests = 3

/** The label is empty if the kid has no requests. The tasks have the time of day. */
export function describeRunningRequests(
  { running, culprit }: ScoreboardEntry,
  clockStepMs = 0,
): KidActivity {
  const tasks = running.map((request) => ({
    ...request,
    startedAt: request.startedAt + clockStepMs,
  }))
  if (culprit !== undefined) {
    const othersSuffix = running.length === 1 ? '' : `, and ${running.length - 1} more`
    const label = `${escapeInvisibleCharacters(culprit.text)}, whose connection raised an error${othersSuffix}`
    return { label, tasks }
  }
  const namedRequests = running
    .slice(0, maxListedRequests)
    .map(({ text }) => escapeInvisibleCharacters(text))
  const unnamedCount = running.length - namedRequests.length
  const label =
    unnamedCount > 0
      ? `${namedRequests.join(', ')} and ${unnamedCount} more`
      : namedRequests.join(', ')
  return { label, tasks }
}
