/** `preforkd --print-config`: a table of the options that apply, with their values and sources. */

import { alignColumns } from '../common/columns.js'
import { isOptionApplicable } from '../options/contradictions.js'
import { singleModeOptions } from '../options/definitions/pool.js'
import { readExplicitOptions } from '../options/parse.js'
import {
  formatDefaultValue,
  getOptionDefinition,
  type OptionName,
  type Options,
  optionNames,
  type PreforkerOptions,
  textOptionNames,
} from '../options/registry.js'
import type { Configuration } from './configuration.js'

export function formatConfiguration({
  explicitOptions,
  options,
  origins,
  file,
}: Configuration): string {
  const givenValues = readExplicitOptions(explicitOptions)
  const shownOptions = optionNames.filter(
    (name) =>
      explicitOptions[findDecidingOption(name, explicitOptions)] !== undefined ||
      (textOptionNames.includes(name) && isOptionApplicable(name, givenValues)),
  )
  const lines = shownOptions.map((name) => [
    name,
    formatValue(name, explicitOptions, options),
    origins.get(findDecidingOption(name, explicitOptions)) ?? 'default',
  ])
  const heading =
    file === undefined ? 'no configuration file was read' : `configuration file: ${file}`
  return `# ${heading}\n${alignColumns(lines).join('\n')}\n`
}

/**
 * The option that determined the value of `name`. In a fixed pool, `kids` determines all pool
 * sizes, and `single` determines `kids`.
 */
function findDecidingOption(name: OptionName, givenOptions: PreforkerOptions): OptionName {
  const isPoolSize = ['startKids', 'minSpare', 'maxSpare', 'maxKids'].includes(name)
  if (isSingleMode(givenOptions) && (isPoolSize || name in singleModeOptions)) return 'single'
  return isPoolSize && givenOptions.kids !== undefined ? 'kids' : name
}

function isSingleMode({ single = 'off' }: PreforkerOptions): boolean {
  return getOptionDefinition('single').kind.parse(single, 'single') === 'on'
}

function formatValue(name: OptionName, givenOptions: PreforkerOptions, options: Options): string {
  const {
    kind,
    default: standard,
    defaultDescription,
    appDefaultDescription,
  } = getOptionDefinition(name)
  const isAppDefault = options.serves.kind === 'app' && givenOptions[name] === undefined
  if (isAppDefault && appDefaultDescription !== undefined) return appDefaultDescription
  // Show addresses as the user wrote them, including names, modes and owners.
  if (name === 'listen') return JSON.stringify([givenOptions.listen ?? standard].flat())
  if (name === 'kids' && isSingleMode(givenOptions)) return `${singleModeOptions.kids}`
  // A default with a `usually` text depends on more than the other options.
  const hasVariableDefault = standard !== undefined && defaultDescription !== undefined
  // Some options have a different name in the parsed Options, so parse those here.
  const rawValue = givenOptions[name] ?? standard
  const readValue = () => (rawValue === undefined ? undefined : kind.parse(rawValue, name))
  const value: unknown = name in options ? options[name as keyof Options] : readValue()
  if (hasVariableDefault && givenOptions[name] === undefined && value !== undefined)
    return defaultDescription
  if (value !== undefined && value !== null) return kind.format(value)
  return kind.canBeOff ? 'off' : formatDefaultValue(name) || 'none'
}
