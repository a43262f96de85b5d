/**
 * `npm run suite -- ladder`: counts instructions from plain node up to a default kid, one
 * layer at a time. Prints the table of docs/dev/costs.md.
 */

import { execFileSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { markdownTable } from '../docs-generator/markdown.js'
import { root } from '../docs-generator/pages.js'
import { countInstructions } from './instructions.js'
import { applyEdit, type Layer, layers, speedPatches } from './layers.js'
import { type Traffic, traffics } from './traffic.js'

const usage = `npm run suite -- ladder    counts each layer, which takes a few minutes for each

  --only DIR      counts only the built preforkd in DIR, such as . (or "node", for plain node)
  --traffic LIST  some of ${Object.keys(traffics).join(',')} (default: fastify)
  --patches       counts a kid with and without each patch that exists only for speed
  --bare DIR      only builds preforkd without request tracking, for the benchmarks' --before DIR

Needs valgrind, faketime and Node.js 22 or later.
`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    patches: { type: 'boolean', default: false },
    bare: { type: 'string' },
    traffic: { type: 'string', default: 'fastify' },
    help: { type: 'boolean', default: false },
  },
})

function parseTraffic(name: string): Traffic {
  if (Object.hasOwn(traffics, name)) return traffics[name as keyof typeof traffics]
  throw new Error(`the traffic must be one of ${Object.keys(traffics).join(', ')}, not ${name}`)
}

function countPreforkd(
  project: string,
  flags: readonly string[],
  traffic: Traffic,
): Promise<number[]> {
  const cli = resolve(project, 'dist/cli/main.js')
  return countInstructions([cli, '--no-config', '--kids', '1', ...flags], traffic)
}

/** Copies the project to `copy`, and builds it there. */
function buildWithout(missingLayers: readonly Layer[], copy: string): void {
  for (const path of ['src', 'package.json', 'tsconfig.json'])
    cpSync(join(root, path), join(copy, path), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))
  for (const edit of missingLayers.flatMap(({ edit }) => edit ?? [])) {
    const file = join(copy, 'src', edit.file)
    writeFileSync(file, applyEdit(readFileSync(file, 'utf8'), edit))
  }
  execFileSync(process.execPath, ['src/scripts/build.mjs'], { cwd: copy })
}

async function countWithout(missingLayers: readonly Layer[], traffic: Traffic): Promise<number[]> {
  const copy = mkdtempSync(join(tmpdir(), 'preforkd-ladder-'))
  try {
    buildWithout(missingLayers, copy)
    return await countPreforkd(
      copy,
      missingLayers.flatMap(({ flags }) => flags ?? []),
      traffic,
    )
  } finally {
    rmSync(copy, { recursive: true, force: true })
  }
}

type Rung = readonly [name: string, count: (traffic: Traffic) => Promise<number[]>]

function listRungs(): Rung[] {
  const { only } = values
  const plainNode: Rung = ['node', (traffic) => countInstructions([], traffic)]
  if (only === 'node') return [plainNode]
  if (only !== undefined) return [['preforkd', (traffic) => countPreforkd(only, [], traffic)]]
  const names = ['connection wrapper', ...layers.map(({ name }) => name)]
  return [
    plainNode,
    ...names.map(
      (name, index): Rung => [`+ ${name}`, (traffic) => countWithout(layers.slice(index), traffic)],
    ),
  ]
}

async function printLadder(): Promise<void> {
  const columns = values.traffic.split(',').map(parseTraffic)
  const rows: string[][] = []
  for (const [name, count] of listRungs()) {
    const row = [name]
    for (const traffic of columns) {
      row.push((await count(traffic)).map((each) => (each / 1e3).toFixed(1)).join(' + '))
      console.error(`${name}, ${traffic.title}: ${row.at(-1)}`)
    }
    rows.push(row)
  }
  console.log(
    markdownTable(['Thousands, parent + kid', ...columns.map(({ title }) => title)], rows),
  )
}

async function printPatches(): Promise<void> {
  const countKid = async (missing: readonly Layer[], traffic: Traffic) =>
    ((await countWithout(missing, traffic)).at(-1) as number) / 1e3
  const patchedCounts = new Map<Traffic, number>()
  for (const patch of speedPatches) {
    const { name, traffic } = patch
    const patched = patchedCounts.get(traffic) ?? (await countKid([], traffic))
    patchedCounts.set(traffic, patched)
    const unpatched = await countKid([patch], traffic)
    const percent = (100 * (1 - patched / unpatched)).toFixed(1)
    const counts = `${patched.toFixed(1)} instead of ${unpatched.toFixed(1)} thousand`
    console.log(`${name} (${traffic.title}): saves ${percent} %, ${counts}`)
  }
}

if (values.help) process.stdout.write(usage)
else if (values.patches) await printPatches()
else if (values.bare === undefined) await printLadder()
else {
  // Fails if it exists, so that nothing is overwritten.
  mkdirSync(values.bare)
  buildWithout(layers, values.bare)
}
