/**
 * Writes the report and its plots into a directory. Used by `preforkd herd --out` and `preforkd
 * herd report`.
 */

import { randomUUID } from 'node:crypto'
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SystemError, UsageError } from '../../../common/errors.js'
import type { ResultLine, RunLine } from '../results.js'
import { checkReportDirectory } from './own-files.js'
import { type NamedPlot, renderSvg } from './plots/plot.js'
import { buildPlots } from './plots/plots.js'
import { renderReport } from './report.js'

/** Writes the report of a lab run, with `writePage`. */
export function writeReport(directory: string, lines: readonly [RunLine, ...ResultLine[]]): string {
  const plots = buildPlots(lines).flatMap((group) => group.plots)
  return writePage(directory, renderReport(lines), plots)
}

/**
 * Writes `report.html`, and one SVG file per plot in `plots`. Creates the directory if needed and
 * removes the plots of earlier runs. Returns the path of the page.
 * @throws UsageError if the directory cannot be created or a file of the user is in the way,
 * SystemError if writing fails
 */
export function writePage(directory: string, html: string, plots: readonly NamedPlot[]): string {
  const oldPlots = checkReportDirectory(directory)
  const plotsDirectory = join(directory, 'plots')
  try {
    mkdirSync(plotsDirectory, { recursive: true })
  } catch (error) {
    throw new UsageError(`cannot create the directory ${directory}: ${errorCode(error)}`)
  }
  const reportPath = join(directory, 'report.html')
  try {
    for (const path of oldPlots) rmSync(path)
    for (const [file, plot] of plots)
      writeAtomically(join(plotsDirectory, `${file}.svg`), renderSvg(plot, true))
    writeAtomically(reportPath, html)
  } catch (error) {
    throw new SystemError('writing the report', errorCode(error), directory)
  }
  return reportPath
}

/** A browser must not load a partly written file, and the next run would not recognize one. */
function writeAtomically(path: string, content: string): void {
  const temporaryPath = `${path}.${randomUUID()}`
  try {
    writeFileSync(temporaryPath, content)
    renameSync(temporaryPath, path)
  } finally {
    rmSync(temporaryPath, { force: true })
  }
}

function errorCode(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error)
}
