/**
 * `npm run suite -- ladder`: counts instructions from plain node:http up to a default kid, one
 * layer at a time. Prints the table of docs/dev/costs.md.
 */

import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { markdownTable } from '../docs/markdown.js'
import { root } from '../docs/pages.js'
import { countInstructions, type InstructionCounts } from './instructions.js'
import { applyEdit, type Layer, layers } from './layers.js'

const usage = `npm run suite -- ladder    counts each layer, which takes a few minutes for each

  --only DIR    counts only the built preforkd in DIR, such as .
  --new         uses a new connection for each request

Needs valgrind and faketime.
`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    new: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const connections = values.new ? 'new' : 'keep-alive'

function countPreforkd(project: string, flags: readonly string[]): Promise<InstructionCounts> {
  const cli = resolve(project, 'dist/cli/main.js')
  return countInstructions([cli, '--no-config', '--kids', '1', ...flags], connections)
}

/** Builds and counts a copy of the project. */
async function countWithout(missingLayers: readonly Layer[]): Promise<InstructionCounts> {
  const copy = mkdtempSync(join(tmpdir(), 'preforkd-ladder-'))
  try {
    for (const path of ['src', 'package.json', 'tsconfig.json'])
      cpSync(join(root, path), join(copy, path), { recursive: true })
    symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))
    for (const edit of missingLayers.flatMap(({ edit }) => edit ?? [])) {
      const file = join(copy, 'src', edit.file)
      writeFileSync(file, applyEdit(readFileSync(file, 'utf8'), edit))
    }
    execFileSync(process.execPath, ['src/scripts/build.mjs'], { cwd: copy })
    return await countPreforkd(
      copy,
      missingLayers.flatMap(({ flags }) => flags ?? []),
    )
  } finally {
    rmSync(copy, { recursive: true, force: true })
  }
}

type Rung = readonly [name: string, count: () => Promise<InstructionCounts>]

function listRungs(): Rung[] {
  const { only } = values
  if (only !== undefined) return [['preforkd', () => countPreforkd(only, [])]]
  const names = ['connection wrapper', ...layers.map(({ name }) => name)]
  return [
    ['node:http', () => countInstructions([], connections)],
    ...names.map((name, index): Rung => [`+ ${name}`, () => countWithout(layers.slice(index))]),
  ]
}

async function printLadder(): Promise<void> {
  const rows: string[][] = []
  for (const [name, count] of listRungs()) {
    const { start, cold, warm } = await count()
    const row = [name, (start / 1e6).toFixed(0), (cold / 1e3).toFixed(0), (warm / 1e3).toFixed(1)]
    console.error(row.join('  '))
    rows.push(row)
  }
  console.log(markdownTable(['Layer', 'Start, M', 'Cold request, k', 'Warm request, k'], rows))
}

if (values.help) process.stdout.write(usage)
else await printLadder()
