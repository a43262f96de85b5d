/** Selects figures from the results, and formats them. A missing figure is NaN. Pure. */

import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import type { Results, Sample, SectionName, Server } from '../results.js'

/** The samples of one server in one scenario. */
export class Series {
  readonly #samples: readonly Sample[]

  constructor(results: Results, section: SectionName, scenario: string, server: Server) {
    this.#samples = (results.sections[section]?.samples ?? []).filter(
      (sample) => sample.scenario === scenario && sample.server === server,
    )
  }

  get rounds(): number {
    return this.#samples.length
  }

  values(figure: string): number[] {
    return this.#samples.map(({ figures }) => figures[figure] ?? Number.NaN).filter(Number.isFinite)
  }

  median(figure: string): number {
    return median(this.values(figure))
  }

  sum(figure: string): number {
    const values = this.values(figure)
    return values.length === 0 ? Number.NaN : values.reduce((sum, value) => sum + value)
  }

  /** The ratio within each round that both series have. */
  ratiosTo(other: Series, figure: string): number[] {
    const ratios = this.#samples.map(({ round, figures }) => {
      const otherFigures = other.#samples.find((sample) => sample.round === round)?.figures
      return (figures[figure] ?? Number.NaN) / (otherFigures?.[figure] ?? Number.NaN)
    })
    return ratios.filter(Number.isFinite)
  }
}

/** Leaves out the other build, unless the run has measured one. */
export function listServers({ sections }: Results, servers: readonly Server[]): Server[] {
  const samples = Object.values(sections).flatMap((section) => section.samples)
  const hasOtherBuild = samples.some(({ server }) => server === 'before')
  return servers.filter((server) => server !== 'before' || hasOtherBuild)
}

export function median(values: readonly number[]): number {
  return percentile(values, 0.5)
}

/** Stands for a figure that does not exist. */
export const noFigure = '-'

export function formatNumber(value: number, decimals = 0): string {
  if (!Number.isFinite(value)) return noFigure
  const digits = { minimumFractionDigits: decimals, maximumFractionDigits: decimals }
  return value.toLocaleString('en-US', digits)
}

/** Two decimals below 1, one below 100, and none above. */
export function formatMeasure(value: number): string {
  return formatNumber(value, value < 1 ? 2 : value < 100 ? 1 : 0)
}

export function formatPercent(share: number): string {
  return Number.isFinite(share) ? `${formatNumber(100 * share)}%` : noFigure
}

/** The median, with the quartiles in parentheses. */
export function formatQuartiles(values: readonly number[]): string {
  if (values.length === 0) return noFigure
  const [lower, middle, upper] = [0.25, 0.5, 0.75].map((p) =>
    formatNumber(percentile(values, p), 2),
  )
  return `${middle} (${lower}-${upper})`
}

/** The lowest and the highest value, as integers. */
export function formatRange(values: readonly number[]): string {
  if (values.length === 0) return noFigure
  return `${formatNumber(Math.min(...values))}-${formatNumber(Math.max(...values))}`
}
