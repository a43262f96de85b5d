/** Fetches the server's reports, and keeps its samples for the page. */

import type { KidReport, OptionReport, oldestConnections, ServerReport } from '../report/report.js'
import type { StatusSample } from '../report/samples.js'

export const minuteMs = 60_000
export const recentMs = 10 * minuteMs
export const hourMs = 60 * minuteMs

export const sum = (numbers: readonly number[]) => numbers.reduce((all, each) => all + each, 0)

/** Without `statusFull`, the server leaves these fields out. */
type Redacted<Report, Field extends keyof Report> = Omit<Report, Field> &
  Partial<Pick<Report, Field>>

export type Kid = Redacted<KidReport, 'pid' | 'label'>

export type Status = Redacted<
  Omit<ServerReport, 'kids'>,
  'pid' | 'version' | 'node' | 'url' | 'projects'
> & { readonly kids: readonly Kid[]; readonly options?: readonly OptionReport[] }

type Connections = Redacted<ReturnType<typeof oldestConnections>[number], 'label'>[]

/** The sampled counters of connections that were not served. */
export type Counter = 'lost' | 'shed' | 'gaveUp'

/** One sample per second for the last 10 minutes. */
export let samples: readonly StatusSample[] = []

/** One sample per minute for the last 24 hours; fetched only for that view. */
export let minuteSamples: readonly StatusSample[] = []

/** Detects an upgrade: the new parent starts its counters from zero. */
let startedAt: number | undefined

async function fetchJson<Body>(path: string): Promise<Body> {
  const response = await fetch(path, { signal: AbortSignal.timeout(5000) })
  if (!response.ok) throw new Error(`${response.status}`)
  return response.json()
}

/** Also brings the samples up to date. */
export async function fetchReports(
  withMinutes: boolean,
): Promise<{ status: Status; connections: Connections }> {
  const [status, newSamples, connections] = await Promise.all([
    fetchJson<Status>('status'),
    fetchJson<StatusSample[]>(`samples?after=${samples.at(-1)?.at ?? 0}`),
    fetchJson<Connections>('connections'),
  ])
  if (status.startedAt !== startedAt) samples = minuteSamples = []
  startedAt = status.startedAt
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

export const recentIncrease = (name: Counter) =>
  (samples.at(-1)?.[name] ?? 0) - (samples[0]?.[name] ?? 0)

/** Returns the time at which a sampled counter last increased. */
export const lastIncreaseAt = (name: Counter) => findIncreases(samples, name).at(-1)?.at ?? 0

export const countWaiting = ({ listeners, kids }: Status) =>
  sum([...listeners, ...kids].map(({ waiting }) => waiting))

/** The server's own diagnoses on one subject, such as memory. */
export const findingsAbout = ({ findings }: Status, subject: Status['findings'][number]['about']) =>
  findings.filter(({ about }) => about === subject)

export const isOverloaded = (status: Status) =>
  status.phase === 'running' && status.overloadToldSince > 0

export const hasSlotLimit = (kid: Kid) => kid.hasSlotLimit !== false
