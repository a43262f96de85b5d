/**
 * Options for foreign kids: scripted ones run by kid.pl, and programs in test/fixtures/kids. The
 * server's other kids behave correctly.
 */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { PreforkerOptions } from 'preforkd'
import { fixture } from '../harness/started.js'
import type { Bed } from './bed.js'

/** The path of an HTTP handler. */
export const web = fileURLToPath(new URL('./web.js', import.meta.url))

const player = fileURLToPath(new URL('./kid.pl', import.meta.url))
const behaves = [process.execPath, fixture('kids/behaves.js')]

/**
 * Runs a fixture as the first kid, with the given interpreter. It gets the command for well-behaved
 * kids as its arguments.
 */
export function foreign(interpreter: string, name: string): PreforkerOptions {
  return { kid: [interpreter, fixture(`kids/${name}`), ...behaves] }
}

/**
 * Runs a Node.js fixture as the kids. Those listed in BAD_KIDS misbehave, by default only the
 * first.
 */
export function hostile(name: string, env: Record<string, string> = {}): PreforkerOptions {
  return { kid: [process.execPath, fixture(`kids/${name}.js`)], env }
}

/**
 * Runs one script per kid, starting with kid 1. A script is a semicolon-separated list of kid.pl
 * commands. Kids without one behave correctly.
 */
export function played(bed: Bed, scripts: readonly (string | undefined)[]): PreforkerOptions {
  const directory = bed.path('scripts')
  mkdirSync(directory)
  for (const [i, script] of scripts.entries()) {
    if (script === undefined) continue
    writeFileSync(join(directory, String(i + 1)), `${script.replaceAll('; ', '\n')}\n`)
  }
  return { kid: ['perl', player, directory, ...behaves] }
}

/** Hex-encodes a latin1 string, for the `write` and `stderr` commands of kid.pl. */
export function hex(text: string): string {
  return Buffer.from(text, 'latin1').toString('hex')
}
