/**
 * Tells the files of the lab's reports from the user's, by name and content. A name alone may be
 * the user's too, and content alone would also match a copy that the user has saved.
 */

import { lstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../../../common/errors.js'
import { shapeNames } from '../load-shapes.js'
import { strategyNames } from '../strategies.js'

const plotNames = [
  'switches-(lab|server)',
  `timeline-(${strategyNames.join('|')})`,
  `(latency|cost|drain|queue-depth|shares|lorenz)-(${shapeNames.join('|')})-[1-9]\\d?-(lab|server)`,
  // Those of `herd test`.
  'timeline-(connections|idle)|shares-burst|latency-trickle',
]
const plotNamePattern = new RegExp(`^(${plotNames.join('|')})\\.svg$`)

// The files of every release begin like this, so these patterns must keep matching.
const plotStart =
  /^<svg xmlns="http:\/\/www\.w3\.org\/2000\/svg" class="plot" viewBox="[^"]*" width="[^"]*" height="[^"]*" role="img"><title>/
const pageStart =
  /^<!DOCTYPE html>\n<html lang="en"><head><meta charset="utf-8"\/><meta name="viewport" [^>]*\/><title>Thundering herd(,| test of) /

/** The report of a full run has a few megabytes. */
const maxFileBytes = 64 * 1024 ** 2

/**
 * Checks that a report can go into the directory, which need not exist. Returns the paths of the
 * plots of an earlier report.
 * @throws UsageError if a file that the lab did not write has a name that a report may need
 */
export function checkReportDirectory(directory: string): string[] {
  const plotsDirectory = join(directory, 'plots')
  const stats = readIfPresent(plotsDirectory, () => statSync(plotsDirectory))
  if (stats?.isDirectory() === false) rejectForeignFile(plotsDirectory)
  const plots = (readIfPresent(plotsDirectory, () => readdirSync(plotsDirectory)) ?? [])
    .filter((name) => plotNamePattern.test(name))
    .map((name) => join(plotsDirectory, name))
  requireOwnOrMissing(join(directory, 'report.html'), pageStart)
  for (const plot of plots) requireOwnOrMissing(plot, plotStart)
  return plots
}

function requireOwnOrMissing(path: string, start: RegExp): void {
  const isOwn = readIfPresent(path, () => {
    const stats = lstatSync(path)
    return stats.isFile() && stats.size <= maxFileBytes && start.test(readFileSync(path, 'latin1'))
  })
  if (isOwn === false) rejectForeignFile(path)
}

function rejectForeignFile(path: string): never {
  throw new UsageError(
    `${path} was not written by preforkd herd: move it, or choose another directory with --out`,
  )
}

function readIfPresent<T>(path: string, read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    // Whoever creates the directory reports ENOTDIR.
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    throw new UsageError(`cannot read ${path}: ${code}`)
  }
}
