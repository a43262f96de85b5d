/**
 * Detects features that were removed from this checkout, so that option tests can skip their
 * options.
 */

import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { isOption } from '../../../src/options/registry.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const optionsPage = readFileSync(`${root}docs/reference/options.md`, 'utf8')

/** False in `npm run suite -- without`, which removes all features at once. */
export const hasAllFeatures = existsSync(`${root}src/features/serving`)

/** The options that the manual lists but that are not registered. */
const missingOptions = new Set(
  [...optionsPage.matchAll(/^- `(\w+)[:`]/gm)].flatMap(([, name = '']) =>
    isOption(name) ? [] : [name],
  ),
)

/** Whether these options need a missing feature. */
export function needsMissingFeature(options: object): boolean {
  const isEncrypted = missingOptions.has('tlsCert') && JSON.stringify(options).includes('?tls')
  return isEncrypted || Object.keys(options).some((name) => missingOptions.has(name))
}

/** Feature options that the base server has even without their features. */
const alwaysPresent = ['blocking', 'waitReady', 'proxyProtocol']

/** Removes the options of missing features. */
export function withoutMissingOptions<Input extends object>(options: Input): Partial<Input> {
  const isPresent = (name: string) => alwaysPresent.includes(name) || !missingOptions.has(name)
  const presentOptions = Object.entries(options).filter(([name]) => isPresent(name))
  return Object.fromEntries(presentOptions) as Partial<Input>
}
