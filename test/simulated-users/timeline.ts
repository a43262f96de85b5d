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
  const at = (time: number | undefined) =>
    time === undefined ? 'never' : (time - startedAt).toFixed(0)
  const wait = slowPhases.find((each) => each.visited === entry)
  const accepted = history.findAccept(entry)
  const served = journal.served.get(id)
  const lines: [time: number | undefined, line: string][] = [
    [
      sentAt,
      `asked for on connection ${answer?.connection} (port ${port}) after ${answer?.before} others`,
    ],
    [accepted?.at, `kid ${accepted?.pid} accepted the connection`],
    [answer?.sentAt, 'its first byte was sent'],
    [answer?.wholeAt, 'its last byte was sent'],
    [served?.begins, `kid ${served?.pid} began`],
    [served?.works, 'the kid had all of it'],
    [served?.answers, 'the kid answered'],
    [answer?.answeredAt, 'the first byte of the answer came'],
    [endedAt, `over: ${outcome} ${how}`],
  ]
  const isNear = (from: number, to: number) => to > sentAt - 20 && from < endedAt + 20
  for (const [from, to] of server.reloads) {
    if (isNear(from, to)) lines.push([from, `a reload, until ${at(to)}`])
  }
  for (const [pid, time] of deaths) if (isNear(time, time)) lines.push([time, `kid ${pid} died`])
  for (const { msg, at } of server.lines) if (isNear(at, at)) lines.push([at, `the log: ${msg}`])
  const before = (history.byConnection.get(answer?.connection ?? 0) ?? []).filter(
    (other) => other.sentAt < sentAt,
  )
  const last = before.at(-1)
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
    const words = JSON.stringify(other.data.spec)
    lines.push([
      otherServed.begins,
      `  kid ${otherServed.pid} served ${other.data.id} ${words} until ${at(otherServed.ends)}`,
    ])
  }
  const timeline = lines.filter(([time]) => time !== undefined).sort(([a = 0], [b = 0]) => a - b)
  return [
    `${pool.name}, request ${id} ${JSON.stringify(spec)}: ${outcome} ${how}`,
    ...(wait === undefined
      ? []
      : [`${wait.what} for ${wait.idle.toFixed(0)} ms between ${wait.span.map(at).join(' and ')}`]),
    ...(wait?.describeProcesses() ?? []),
    ...timeline.slice(0, maxLines).map(([time, line]) => `${at(time).padStart(8)} ${line}`),
  ].join('\n')
}
