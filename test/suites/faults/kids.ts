/**
 * Options for foreign kids: scripted ones run by kid.pl, and programs in
 * test/support/fixtures/kids. The server's other kids behave correctly.
 */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { PreforkerOptions } from 'preforkd'
import { fixture } from '../../support/harness/test-process.js'
import type { TestBed } from './test-bed.js'

/** The path of an HTTP handler. */
export const httpHandlerPath = fileURLToPath(new URL('./web.js', import.meta.url))

const scriptRunnerPath = fileURLToPath(new URL('./kid.pl', import.meta.url))
const goodKidCommand = [process.execPath, fixture('kids/behaves.js')]

/**
 * Runs a fixture as the first kid, with the given interpreter. It gets the command for well-behaved
 * kids as its arguments. The interpreter may be a version manager's shim, whose child processes get
 * no credit for their waits for a CPU, so the default `readyTimeout` can be too short.
 */
export function foreignKidOptions(interpreter: string, name: string): PreforkerOptions {
  return { kid: [interpreter, fixture(`kids/${name}`), ...goodKidCommand], readyTimeout: '5m' }
}

/**
 * Runs a Node.js fixture as the kids. Those listed in BAD_KIDS misbehave, by default only the
 * first.
 */
export function hostileKidOptions(
  name: string,
  env: Record<string, string> = {},
): PreforkerOptions {
  return { kid: [process.execPath, fixture(`kids/${name}.js`)], env }
}

/**
 * Runs one script per kid, starting with kid 1. A script is a semicolon-separated list of kid.pl
 * commands. Kids without one behave correctly.
 */
export function scriptedKidOptions(
  testBed: TestBed,
  scripts: readonly (string | undefined)[],
): PreforkerOptions {
  const directory = testBed.path('scripts')
  mkdirSync(directory)
  for (const [i, script] of scripts.entries()) {
    if (script === undefined) continue
    writeFileSync(join(directory, String(i + 1)), `${script.replaceAll('; ', '\n')}\n`)
  }
  return { kid: ['perl', scriptRunnerPath, directory, ...goodKidCommand] }
}

/** Hex-encodes a latin1 string, for the `write` and `stderr` commands of kid.pl. */
export function toHex(text: string): string {
  return Buffer.from(text, 'latin1').toString('hex')
}
