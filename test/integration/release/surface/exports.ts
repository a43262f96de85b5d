/** Lists the values that programs can import from a built checkout, with their kind. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

interface ExportEntry {
  readonly default: string
}

/** Lists the exports of each entry point. */
export async function listExports(folder: string): Promise<string[]> {
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const exportLines: string[] = []
  for (const [path, entry] of Object.entries<ExportEntry | string>(exports)) {
    const name = `preforkd${path.slice(1)}`
    if (typeof entry === 'string') {
      exportLines.push(`file ${name}`)
      continue
    }
    const module = await import(pathToFileURL(join(folder, entry.default)).href)
    for (const [exported, value] of Object.entries(module)) {
      exportLines.push(`export ${name} ${exported}: ${kindOf(value)}`)
    }
  }
  return exportLines
}

function kindOf(value: unknown): string {
  if (typeof value !== 'function') return typeof value
  return /^class\b/.test(Function.prototype.toString.call(value)) ? 'class' : 'function'
}
