/**
 * Formats the timeline of a failed request: what was sent when, what the kid did, and what else was
 * running.
 */

import type { History } from './history.js'
import type { RequestEntry } from './requests.js'
import type { SlowPhase } from './waits.js'

/** Longer timelines are truncated. */
const maxLines = 40

/** Times are shown as milliseconds since `startedAt`. */
export function formatTimeline(
  entry: RequestEntry,
  history: History,
  slowPhases: readonly SlowPhase[],
  startedAt: number,
): string {
  const { journal, server, deaths, pool } = history
  const { data, sentAt, endedAt = sentAt, outcome, how } = entry
  const { answer, id, spec, port } = data
  const formatTime = (time: number | undefined) =>
    time === undefined ? 'never' : (time - startedAt).toFixed(0)
  const slowPhase = slowPhases.find((each) => each.visited === entry)
  const acceptRecord = history.findAccept(entry)
  const servedRecord = journal.served.get(id)
  const lines: [time: number | undefined, line: string][] = [
    [
      sentAt,
      `asked for on connection ${answer?.connection} (port ${port}) after ${answer?.before} others`,
    ],
    [acceptRecord?.at, `kid ${acceptRecord?.pid} accepted the connection`],
    [answer?.sentAt, 'its first byte was sent'],
    [answer?.wholeAt, 'its last byte was sent'],
    [servedRecord?.begins, `kid ${servedRecord?.pid} began`],
    [servedRecord?.works, 'the kid had all of it'],
    [servedRecord?.answers, 'the kid answered'],
    [answer?.answeredAt, 'the first byte of the answer came'],
    [endedAt, `over: ${outcome} ${how}`],
  ]
  const isNear = (from: number, to: number) => to > sentAt - 20 && from < endedAt + 20
  for (const [from, to] of server.reloads) {
    if (isNear(from, to)) lines.push([from, `a reload, until ${formatTime(to)}`])
  }
  for (const [pid, time] of deaths) if (isNear(time, time)) lines.push([time, `kid ${pid} died`])
  for (const { msg, at } of server.lines) if (isNear(at, at)) lines.push([at, `the log: ${msg}`])
  const earlierRequests = (history.byConnection.get(answer?.connection ?? 0) ?? []).filter(
    (other) => other.sentAt < sentAt,
  )
  const last = earlierRequests.at(-1)
  if (last !== undefined) lines.push([last.endedAt, `the one before on its connection was over`])
  for (const { pid, upAt } of journal.kids.values()) {
    if (isNear(upAt, upAt)) lines.push([upAt, `kid ${pid} was up`])
  }
  for (const other of history.visits) {
    const otherServed = journal.served.get(other.data.id)
    if (
      other === entry ||
      otherServed === undefined ||
      !isNear(otherServed.begins, otherServed.ends ?? otherServed.begins)
    )
      continue
    const specJson = JSON.stringify(other.data.spec)
    lines.push([
      otherServed.begins,
      `  kid ${otherServed.pid} served ${other.data.id} ${specJson} until ${formatTime(otherServed.ends)}`,
    ])
  }
  const timeline = lines.filter(([time]) => time !== undefined).sort(([a = 0], [b = 0]) => a - b)
  return [
    `${pool.name}, request ${id} ${JSON.stringify(spec)}: ${outcome} ${how}`,
    ...(slowPhase === undefined
      ? []
      : [
          `${slowPhase.what} for ${slowPhase.idle.toFixed(0)} ms between ${slowPhase.span.map(formatTime).join(' and ')}`,
        ]),
    ...(slowPhase?.describeProcesses() ?? []),
    ...timeline.slice(0, maxLines).map(([time, line]) => `${formatTime(time).padStart(8)} ${line}`),
  ].join('\n')
}
