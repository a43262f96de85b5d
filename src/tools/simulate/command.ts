/**
 * `preforkd simulate`: runs a load against a simulated server for each combination of options, and
 * prints how long clients wait.
 */

import { writeFileSync } from 'node:fs'
import { isFile, isSameFile, workingDirectory } from '../../common/directory.js'
import { exitCodes, UsageError } from '../../common/errors.js'
import { flagName } from '../../options/option-text.js'
import { poolSizeOptions } from '../../options/single-copy.js'
import { formatSize, parseSize } from '../../options/sizes.js'
import type { ReadConfiguration, SimulateRequest } from './flags.js'
import { buildScenario, expandVariants, parseHostCount, type Variant } from './scenarios.js'
import { renderChart } from './sizing/chart.js'
import { runScenario, type SimulationResult } from './sizing/run-scenario.js'
import { findSmallestPool, maxKidsToTry, parseTarget } from './sizing/search.js'
import { formatResults, type ResultRow, saturationThreshold } from './sizing/table.js'

/**
 * Runs the simulations and prints the results. Resolves to the exit code, which is `failed` if no
 * pool size meets the target. Throws UsageError.
 */
export async function runSimulate(
  simulation: SimulateRequest,
  readConfiguration: ReadConfiguration,
): Promise<number> {
  const simulate = async ({ flagValues }: Variant) =>
    runScenario(await buildScenario(flagValues, workingDirectory() ?? '/', readConfiguration))
  const { out, memory, target } = simulation.flagValues
  const size = memory === undefined ? undefined : parseSize(memory, '--memory')
  const rows: ResultRow[] = []
  const conclusions: string[] = []
  let meetsTarget = true
  const variants = expandVariants(simulation)
  if (out !== undefined) assertIsNoInput(out, variants)
  for (const variant of variants) {
    if (target === undefined) {
      rows.push({ name: variant.name, result: await simulate(variant) })
      continue
    }
    const { row, kids } = await searchPoolSize(variant, target, simulate)
    const prefix = variant.name && `${variant.name}: `
    rows.push(row)
    if (kids !== undefined)
      conclusions.push(
        `${prefix}${describePoolSize(kids, size, parseHostCount(variant.flagValues))}`,
      )
    else conclusions.push(`${prefix}no pool of up to ${maxKidsToTry} kids meets ${target}`)
    meetsTarget &&= kids !== undefined
  }
  process.stdout.write(`${[formatResults(rows), ...conclusions].join('\n')}\n`)
  if (out !== undefined) writeSvg(out, rows)
  return meetsTarget ? exitCodes.stopped : exitCodes.failed
}

/**
 * Finds the smallest pool that meets the target. If none does, returns the row of the largest that
 * was tried.
 */
async function searchPoolSize(
  { name, flagValues }: Variant,
  target: string,
  simulate: (variant: Variant) => Promise<SimulationResult>,
): Promise<{ row: ResultRow; kids: number | undefined }> {
  const conflictingOption = poolSizeOptions.find((size) => flagValues[size] !== undefined)
  if (conflictingOption !== undefined) {
    throw new UsageError(
      `--target and ${flagName(conflictingOption)} cannot be combined: --target determines the number of kids`,
    )
  }
  const meetsTarget = parseTarget(target)
  const resultsByKidCount = new Map<number, SimulationResult>()
  const rowFor = (kids: number) => ({
    name: `${name}${name && ', '}kids ${kids}`,
    result: resultsByKidCount.get(kids) as SimulationResult,
  })
  const kids = await findSmallestPool(async (kids) => {
    const result = await simulate({ name, flagValues: { ...flagValues, kids: `${kids}` } })
    resultsByKidCount.set(kids, result)
    return meetsTarget(result)
      ? 'enough'
      : result.cpuUtilization >= saturationThreshold
        ? 'hopeless'
        : 'too few'
  })
  return { row: rowFor(kids ?? Math.max(...resultsByKidCount.keys())), kids }
}

function describePoolSize(kids: number, size: number | undefined, hosts: number): string {
  const perHost = hosts === 1 ? '' : ' on each host'
  const [are, need] =
    kids === 1
      ? [`1 kid${perHost} is`, 'its memory use']
      : [`${kids} kids${perHost} are`, 'their memory use']
  return size === undefined
    ? `${are} enough; pass --memory to estimate ${need}`
    : `${are} enough; ${need} is ${formatSize(kids * size)}`
}

/** The chart replaces its file, so a slip such as `--from x --out x` would lose a recording. */
function assertIsNoInput(out: string, variants: readonly Variant[]): void {
  const inputs = variants.flatMap(({ flagValues: { from, config, service = '' } }) => [
    ...[from, config].filter((path) => path !== undefined),
    ...service.split(/\s+/),
  ])
  if (isFile(out) && inputs.some((path) => isSameFile(path, out)))
    throw new UsageError(`--out ${out} is an input of this simulation: choose another file`)
}

function writeSvg(file: string, rows: readonly ResultRow[]): void {
  try {
    writeFileSync(file, renderChart(rows))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(`--out ${file} cannot be written: ${code}`)
  }
}
