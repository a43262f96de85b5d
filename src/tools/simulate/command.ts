/**
 * `preforkd simulate`: runs a load against a simulated server for each combination of options, and
 * prints how long clients wait.
 */

import { writeFileSync } from 'node:fs'
import { flagName } from '../../cli/flag-names.js'
import { workingDirectory } from '../../directory.js'
import { exitCodes, UsageError } from '../../errors.js'
import { formatSize, parseSize } from '../../options/sizes.js'
import type { Simulation } from './flags.js'
import { type Choice, choicesOf, hostsOf, sceneOf } from './scenes.js'
import { pictureOf } from './sizing/picture.js'
import { type Findings, play } from './sizing/play.js'
import { mostKids, smallest, targetOf } from './sizing/search.js'
import { all, type Row, tableOf } from './sizing/table.js'

/** Options that set the pool size, and so conflict with --target. */
const sizes = ['kids', 'startKids', 'minSpare', 'maxSpare', 'maxKids']

/**
 * Runs the simulations and prints the results. Resolves to the exit code, which is `failed` if no
 * pool size meets the target. Throws UsageError.
 */
export async function runSimulate(simulation: Simulation): Promise<number> {
  const { out, memory, target } = simulation.texts
  const size = memory === undefined ? undefined : parseSize(memory, '--memory')
  const rows: Row[] = []
  const answers: string[] = []
  let isKept = true
  for (const choice of choicesOf(simulation)) {
    if (target === undefined) {
      rows.push({ name: choice.name, findings: await simulate(choice) })
      continue
    }
    const { row, kids } = await search(choice, target)
    const where = choice.name && `${choice.name}: `
    rows.push(row)
    if (kids !== undefined) answers.push(`${where}${inWords(kids, size, hostsOf(choice.texts))}`)
    else answers.push(`${where}no pool of up to ${mostKids} kids meets ${target}`)
    isKept &&= kids !== undefined
  }
  process.stdout.write(`${[tableOf(rows), ...answers].join('\n')}\n`)
  if (out !== undefined) draw(out, rows)
  return isKept ? exitCodes.stopped : exitCodes.failed
}

async function simulate({ texts }: Choice): Promise<Findings> {
  return play(await sceneOf(texts, workingDirectory() ?? '/'))
}

/**
 * Finds the smallest pool that meets the target. If none does, returns the row of the largest that
 * was tried.
 */
async function search(
  { name, texts }: Choice,
  target: string,
): Promise<{ row: Row; kids: number | undefined }> {
  const given = sizes.find((size) => texts[size] !== undefined)
  if (given !== undefined) {
    throw new UsageError(
      `--target and ${flagName(given)} cannot be combined: --target determines the number of kids`,
    )
  }
  const isKept = targetOf(target)
  const found = new Map<number, Findings>()
  const of = (kids: number) => ({
    name: `${name}${name && ', '}kids ${kids}`,
    findings: found.get(kids) as Findings,
  })
  const kids = await smallest(async (kids) => {
    const findings = await simulate({ name, texts: { ...texts, kids: `${kids}` } })
    found.set(kids, findings)
    return isKept(findings) ? 'enough' : findings.cores >= all ? 'hopeless' : 'too few'
  })
  return { row: of(kids ?? Math.max(...found.keys())), kids }
}

function inWords(kids: number, size: number | undefined, hosts: number): string {
  const where = hosts === 1 ? '' : ' on each host'
  const [are, need] =
    kids === 1
      ? [`1 kid${where} is`, 'its memory use']
      : [`${kids} kids${where} are`, 'their memory use']
  return size === undefined
    ? `${are} enough; pass --memory to estimate ${need}`
    : `${are} enough; ${need} is ${formatSize(kids * size)}`
}

function draw(file: string, rows: readonly Row[]): void {
  try {
    writeFileSync(file, pictureOf(rows))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(`--out ${file} cannot be written: ${code}`)
  }
}
