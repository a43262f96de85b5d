/** `preforkd --print-config`: a table of the effective option values and their sources. */

import { aligned } from '../columns.js'
import {
  defaultText,
  type OptionName,
  type Options,
  optionNames,
  type PreforkerOptions,
  rowOf,
  textNames,
} from '../options/registry.js'
import type { Configuration } from './configuration.js'

export function printConfiguration({ given, options, origins, file }: Configuration): string {
  const shown = optionNames.filter((name) => textNames.includes(name) || given[name] !== undefined)
  const lines = shown.map((name) => [
    name,
    shownValue(name, given, options),
    origins.get(originName(name, given)) ?? 'default',
  ])
  const heading =
    file === undefined ? 'no configuration file was read' : `configuration file: ${file}`
  return `# ${heading}\n${aligned(lines).join('\n')}\n`
}

/**
 * The option that determined the value of `name`. In a fixed pool, `kids` determines all pool
 * sizes.
 */
function originName(name: OptionName, given: PreforkerOptions): OptionName {
  const sized = ['startKids', 'minSpare', 'maxSpare', 'maxKids'].includes(name)
  return sized && given.kids !== undefined ? 'kids' : name
}

function shownValue(name: OptionName, given: PreforkerOptions, options: Options): string {
  const { kind, default: standard, usually } = rowOf(name)
  // Show addresses as the user wrote them, including names, modes and owners.
  if (name === 'listen') return JSON.stringify([given.listen ?? standard].flat())
  // A default with a `usually` text depends on more than the other options.
  const varies = standard !== undefined && usually !== undefined
  // Some options have a different name in the parsed Options, so parse those here.
  const written = given[name] ?? standard
  const read = () => (written === undefined ? undefined : kind.read(written, name))
  const value: unknown = name in options ? options[name as keyof Options] : read()
  if (varies && given[name] === undefined && value !== undefined) return usually
  if (value !== undefined && value !== null) return kind.write(value)
  return kind.hasOff ? 'off' : defaultText(name) || 'none'
}
