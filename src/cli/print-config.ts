/** `preforkd --print-config`: a table of the effective option values and their sources. */

import { alignColumns } from '../common/columns.js'
import {
  defaultText,
  getOptionRow,
  type OptionName,
  type Options,
  optionNames,
  type PreforkerOptions,
  textOptionNames,
} from '../options/registry.js'
import type { Configuration } from './configuration.js'

export function formatConfiguration({ given, options, origins, file }: Configuration): string {
  const shown = optionNames.filter(
    (name) => textOptionNames.includes(name) || given[name] !== undefined,
  )
  const lines = shown.map((name) => [
    name,
    formatValue(name, given, options),
    origins.get(decidingOption(name, given)) ?? 'default',
  ])
  const heading =
    file === undefined ? 'no configuration file was read' : `configuration file: ${file}`
  return `# ${heading}\n${alignColumns(lines).join('\n')}\n`
}

/**
 * The option that determined the value of `name`. In a fixed pool, `kids` determines all pool
 * sizes.
 */
function decidingOption(name: OptionName, given: PreforkerOptions): OptionName {
  const isPoolSize = ['startKids', 'minSpare', 'maxSpare', 'maxKids'].includes(name)
  return isPoolSize && given.kids !== undefined ? 'kids' : name
}

function formatValue(name: OptionName, given: PreforkerOptions, options: Options): string {
  const { kind, default: standard, defaultDescription } = getOptionRow(name)
  // Show addresses as the user wrote them, including names, modes and owners.
  if (name === 'listen') return JSON.stringify([given.listen ?? standard].flat())
  // A default with a `usually` text depends on more than the other options.
  const hasVariableDefault = standard !== undefined && defaultDescription !== undefined
  // Some options have a different name in the parsed Options, so parse those here.
  const rawValue = given[name] ?? standard
  const read = () => (rawValue === undefined ? undefined : kind.read(rawValue, name))
  const value: unknown = name in options ? options[name as keyof Options] : read()
  if (hasVariableDefault && given[name] === undefined && value !== undefined)
    return defaultDescription
  if (value !== undefined && value !== null) return kind.write(value)
  return kind.hasOff ? 'off' : defaultText(name) || 'none'
}
