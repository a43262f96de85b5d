/**
 * Writes the report and its plots into a directory. Used by `preforkd herd --out` and `preforkd
 * herd report`.
 */

import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SystemError, UsageError } from '../../../common/errors.js'
import type { ResultLine, RunLine } from '../results.js'
import { type NamedPlot, renderSvg } from './plots/plot.js'
import { buildPlots } from './plots/plots.js'
import { renderReport } from './report.js'

/** Matches the file names of generated plots, from any run. */
const plotFilePattern =
  /^(switches|timeline|latency|cost|drain|queue-depth|shares|lorenz)-[a-z0-9-]+\.svg$/

/** Writes the report of a lab run, with `writePage`. */
export function writeReport(directory: string, lines: readonly [RunLine, ...ResultLine[]]): string {
  const plots = buildPlots(lines).flatMap((group) => group.plots)
  return writePage(directory, renderReport(lines), plots)
}

/**
 * Writes `report.html`, and one SVG file per plot in `plots`. Creates the directory if needed and
 * removes the plots of earlier runs. Returns the path of the page.
 * @throws UsageError if the directory cannot be created, SystemError if writing fails
 */
export function writePage(directory: string, html: string, plots: readonly NamedPlot[]): string {
  const plotsDirectory = join(directory, 'plots')
  try {
    mkdirSync(plotsDirectory, { recursive: true })
  } catch (error) {
    throw new UsageError(`cannot create the directory ${directory}: ${errorCode(error)}`)
  }
  const reportPath = join(directory, 'report.html')
  try {
    for (const oldFile of readdirSync(plotsDirectory))
      if (plotFilePattern.test(oldFile)) rmSync(join(plotsDirectory, oldFile))
    for (const [file, plot] of plots)
      writeFileSync(join(plotsDirectory, `${file}.svg`), renderSvg(plot, true))
    // Write and rename, so that a browser never loads a partly written page.
    writeFileSync(`${reportPath}.new`, html)
    renameSync(`${reportPath}.new`, reportPath)
  } catch (error) {
    throw new SystemError('writing the report', errorCode(error), directory)
  }
  return reportPath
}

function errorCode(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error)
}
