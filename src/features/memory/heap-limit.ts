/** Finds out how large V8 lets the heap of a kid grow, with the flags of the kids. Asked by `preforkd --check`. */

import { execFileSync } from 'node:child_process'
import { readFlags } from '../../options/node-flags.js'
import type { Options } from '../../options/registry.js'
import { isOwn } from '../../options/serves.js'
import { nodeFlags } from '../../parent/kids/spawn/node-arguments.js'

/** Only flags that change the heap size are passed on, because others may load modules. */
const ofHeap = /^--.*(heap|space)-size/
const program = 'process.stdout.write(String(v8.getHeapStatistics().heap_size_limit))'

/**
 * V8's heap limit in bytes under the kids' flags; undefined for kids in other languages, or if the
 * probe fails.
 */
export function heapLimitOf(options: Options): number | undefined {
  if (!isOwn(options.serves)) return undefined
  const { NODE_OPTIONS = '', ...env } = { ...process.env, ...options.env }
  const words = [...NODE_OPTIONS.split(/\s+/), ...nodeFlags(options).flatMap((flag) => flag.words)]
  const flags = readFlags(words.filter((word) => word !== ''))
    .filter(({ name }) => ofHeap.test(name))
    .flatMap((flag) => flag.words)
  try {
    const found = execFileSync(process.execPath, [...flags, '--eval', program], {
      ...{ env, encoding: 'utf8', timeout: 5_000 },
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    return Number(found) || undefined
  } catch {
    return undefined
  }
}
