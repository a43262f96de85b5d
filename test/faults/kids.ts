/** Foreign kids: those that play scripts, as kid.pl does, and programs under test/fixtures/kids. The others of a server behave. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { PreforkerOptions } from 'preforkd'
import { fixture } from '../harness/started.js'
import type { Bed } from './bed.js'

/** A handler that speaks HTTP. */
export const web = fileURLToPath(new URL('./web.js', import.meta.url))

const player = fileURLToPath(new URL('./kid.pl', import.meta.url))
const behaves = [process.execPath, fixture('kids/behaves.js')]

/** The first kid is the program, by its interpreter; it is told how others are to behave. */
export function foreign(interpreter: string, name: string): PreforkerOptions {
  return { kid: [interpreter, fixture(`kids/${name}`), ...behaves] }
}

/** Kids that are a program of ours; those in BAD_KIDS, by default the first, misbehave. */
export function hostile(name: string, env: Record<string, string> = {}): PreforkerOptions {
  return { kid: [process.execPath, fixture(`kids/${name}.js`)], env }
}

/** Kids that play scripts, from the first on: deeds of kid.pl between semicolons. Without a script a kid behaves. */
export function played(bed: Bed, scripts: readonly (string | undefined)[]): PreforkerOptions {
  const directory = bed.path('scripts')
  mkdirSync(directory)
  for (const [i, script] of scripts.entries()) {
    if (script === undefined) continue
    writeFileSync(join(directory, String(i + 1)), `${script.replaceAll('; ', '\n')}\n`)
  }
  return { kid: ['perl', player, directory, ...behaves] }
}

/** Bytes, given as Latin-1, as the deeds `write` and `stderr` have them. */
export function hex(text: string): string {
  return Buffer.from(text, 'latin1').toString('hex')
}
