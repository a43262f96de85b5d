/** Fetches the server's reports, and keeps its samples for the page. */

import type { ShownKid, ShownReport } from '../report/redact.js'
import type { OptionReport, oldestConnections } from '../report/report.js'
import type { StatusSample } from '../report/samples.js'
import { recentMs } from '../report/status-lines.js'

export const minuteMs = 60_000
export const hourMs = 60 * minuteMs

export const sum = (numbers: readonly number[]) => numbers.reduce((all, each) => all + each, 0)

/** Without `statusFull`, the server leaves out the options and the labels. */
export type Status = ShownReport & { readonly options?: readonly OptionReport[] }

type Connections = ReturnType<typeof oldestConnections>

/** The sampled counters of connections that were not served. */
export type Counter = 'lost' | 'shed' | 'gaveUp'

/** One sample per second for the last 10 minutes. */
export let samples: readonly StatusSample[] = []

/** One sample per minute for the last 24 hours; fetched only for that view. */
export let minuteSamples: readonly StatusSample[] = []

/** Detects a restart or an upgrade: the new parent starts its counters from zero. */
let startedAt: number | undefined

async function fetchJson<Body>(path: string): Promise<Body> {
  const response = await fetch(path, { signal: AbortSignal.timeout(5000) })
  if (!response.ok) throw new Error(`${response.status}`)
  return response.json()
}

export const fetchStatus = () => fetchJson<Status>('status')

/** Also brings the samples up to date. */
export async function fetchReports(
  withMinutes: boolean,
): Promise<{ status: Status; connections: Connections }> {
  const status = await fetchStatus()
  if (status.startedAt !== startedAt) samples = minuteSamples = []
  startedAt = status.startedAt
  const [newSamples, connections] = await Promise.all([
    fetchJson<StatusSample[]>(`samples?after=${samples.at(-1)?.at ?? 0}`),
    fetchJson<Connections>('connections'),
  ])
  samples = [...samples, ...newSamples].filter(({ at }) => at > status.now - recentMs)
  if (withMinutes)
    minuteSamples = [
      ...minuteSamples,
      ...(await fetchJson<StatusSample[]>(
        `samples?per=minute&after=${minuteSamples.at(-1)?.at ?? 0}`,
      )),
    ].filter(({ at }) => at > status.now - 24 * hourMs)
  return { status, connections }
}

/** The samples at which a counter has increased. */
export function findIncreases(series: readonly StatusSample[], name: Counter): StatusSample[] {
  return series.filter((each, at) => each[name] > (series[at - 1] ?? each)[name])
}

/** A young server's first sample may already count something, so its baseline is zero. */
export const recentIncrease = ({ counters, now, startedAt }: Status, name: Counter) =>
  counters[name] - (now - startedAt < recentMs ? 0 : (samples[0] ?? counters)[name])

/** The server's own diagnoses on one subject, such as memory. */
export const findingsAbout = ({ findings }: Status, subject: Status['findings'][number]['about']) =>
  findings.filter(({ about }) => about === subject)

export const hasSlotLimit = (kid: ShownKid) => kid.hasSlotLimit !== false
