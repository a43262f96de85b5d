/** Formats simulation results as a table of at most 80 columns. */

import { aligned, barOf } from '../../../columns.js'
import { plain } from '../../herd/show/plots/scales.js'
import { at, type Findings } from './play.js'

/** One variant of the options, and its result. */
export interface Row {
  /** The values that distinguish this variant; empty if it is the only one. */
  readonly name: string
  readonly findings: Findings
}

/** If a line would be longer, the variants are numbered instead of named. */
const widest = 80
/** At this utilization, slots or CPUs count as saturated. */
export const all = 0.98

const titles = ['', 'p50', 'p99', 'p99.9', 'p50', 'p99', 'p99.9', 'slots', 'cores', 'kids', 'shed']

export function tableOf(rows: readonly Row[]): string {
  const named = linesOf(rows, ({ name }) => name)
  if (named.every(({ length }) => length <= widest)) return named.join('\n')
  const numbers = new Map(rows.map((row, i) => [row, `(${i + 1})`]))
  const short = (row: Row) => numbers.get(row) as string
  return [...linesOf(rows, short), ...rows.map((row) => `${short(row)} ${row.name}`)].join('\n')
}

function linesOf(rows: readonly Row[], nameOf: (row: Row) => string): string[] {
  const cells = rows.map((row) => [nameOf(row), ...figuresOf(row.findings)])
  const [head = '', ...lines] = aligned([titles, ...cells], (column) => column > 0)
  const remarks = rows.flatMap((row) => remarksOn(nameOf(row), row.findings))
  return [above(head), head, ...lines, ...remarks]
}

/** The line of group titles, each aligned with its first column. */
function above(head: string): string {
  const places = [head.indexOf('p50'), head.lastIndexOf('p50'), head.indexOf('slots')]
  return ['wait, ms', 'latency, ms', 'busy, %'].reduce(
    (line, title, i) => line.padEnd(places[i] as number) + title,
    '',
  )
}

function figuresOf({ waits, latencies, slots, cores, samples, unserved }: Findings): string[] {
  const times = [waits, latencies].flatMap((sorted) =>
    [0.5, 0.99, 0.999].map((p) => (sorted.length === 0 ? '-' : shortTime(at(sorted, p)))),
  )
  const [least, most] = kidsIn(samples)
  const kids = least === most ? `${most}` : `${least}-${most}`
  return [...times, percent(slots), percent(cores), kids, `${unserved}`]
}

/** Formats milliseconds, or seconds if the number would not fit the column. */
function shortTime(milliseconds: number): string {
  return milliseconds < 9_999.5 ? plain(milliseconds) : `${Math.round(milliseconds / 1_000)}s`
}

function percent(part: number): string {
  return `${Math.round(part * 100)}`
}

export function kidsIn(samples: Findings['samples']): [least: number, most: number] {
  const counts = samples.map(({ kids }) => kids)
  return [Math.min(...counts), Math.max(...counts)]
}

/** Remarks that interpret the numbers: goodput, pool size over time, and the bottleneck. */
function remarksOn(name: string, findings: Findings): string[] {
  const { slots, cores, samples, goodput, came, unserved } = findings
  const remarks: string[] = []
  const what = name === '' ? '' : `${name}: `
  if (goodput !== undefined) {
    const share = percent(1 - unserved / came)
    remarks.push(`${what}goodput ${plain(goodput)}/s: ${share} % of clients got their response`)
  }
  const [least, most] = kidsIn(samples)
  if (least !== most) {
    const parts = Array.from({ length: 30 }, (_, i) => {
      const { kids = 0 } = samples[Math.floor((i * samples.length) / 30)] ?? {}
      return barOf(kids / most)
    })
    remarks.push(`${what}kids over time ${parts.join('')}`)
  }
  if (cores >= all) {
    remarks.push(`${what}too few cores: more kids would not help`)
  } else if (slots >= all && goodput === undefined) {
    remarks.push(`${what}too few slots: waiting times keep growing`)
  }
  return remarks
}
