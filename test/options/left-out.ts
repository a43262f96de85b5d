/**
 * Detects features that were removed from this checkout, so that option tests can skip their
 * options.
 */

import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { isOption } from '../../src/options/registry.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const page = readFileSync(`${root}docs/options.md`, 'utf8')

/** Whether every feature that design.md lists is present. */
export const isWhole = [
  ...readFileSync(`${root}docs/dev/design.md`, 'utf8').matchAll(/^\| `([\w-]+)\/in-/gm),
].every(([, name]) => existsSync(`${root}src/features/${name}`))

/** The options that the manual lists but that are not registered. */
const lacking = new Set(
  [...page.matchAll(/^\| `(\w+)[:`]/gm)].flatMap(([, name = '']) => (isOption(name) ? [] : [name])),
)

/** Whether these options need a missing feature. */
export function needsMore(given: object): boolean {
  const isEncrypted = lacking.has('tlsCert') && JSON.stringify(given).includes('?tls')
  return isEncrypted || Object.keys(given).some((name) => lacking.has(name))
}

/** Feature options that the base server has even without their features. */
const heeded = ['blocking', 'waitReady', 'proxyProtocol']

/** Removes the options of missing features. */
export function withoutLacking<Given extends object>(given: Given): Partial<Given> {
  const isThere = (name: string) => heeded.includes(name) || !lacking.has(name)
  const there = Object.entries(given).filter(([name]) => isThere(name))
  return Object.fromEntries(there) as Partial<Given>
}
