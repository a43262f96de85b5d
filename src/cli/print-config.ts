/** `preforkd --print-config`: the options that apply, with values and sources, and the policies. */

import { alignColumns } from '../common/columns.js'
import { isAuto } from '../options/auto.js'
import { isOptionApplicable } from '../options/contradictions.js'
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
import { findDecidingOption } from '../options/set-options.js'
import { singleModeOptions } from '../options/single-copy.js'
import type { Configuration } from './configuration.js'

export function formatConfiguration({
  explicitOptions,
  options,
  origins,
  file,
}: Configuration): string {
  const givenValues = readExplicitOptions(explicitOptions)
  const deciding = (name: OptionName) => findDecidingOption(name, options)
  const shownOptions = optionNames.filter(
    (name) =>
      givenValues[deciding(name)] !== undefined ||
      (textOptionNames.includes(name) && isOptionApplicable(name, givenValues)),
  )
  const lines = shownOptions.map((name) => [
    name,
    formatValue(name, explicitOptions, options),
    origins.get(deciding(name)) ?? 'default',
  ])
  const heading =
    file === undefined ? 'no configuration file was read' : `configuration file: ${file}`
  return `# ${heading}\n${alignColumns(lines).join('\n')}\n\n${formatPolicies(options.policies)}`
}

/** Omits `scalesLateAfter`, which matters only to preforkd's own tests. */
function formatPolicies({ scalesLateAfter: _, ...policies }: Options['policies']): string {
  const rows = Object.entries(policies).map(([name, value]) => [
    name,
    typeof value === 'boolean' ? (value ? 'yes' : 'no') : value.join(', ') || 'none',
  ])
  return `# policies, which follow from the options\n${alignColumns(rows).join('\n')}\n`
}

function formatValue(name: OptionName, givenOptions: PreforkerOptions, options: Options): string {
  const {
    kind,
    default: standard,
    appDefault,
    defaultDescription,
    appDefaultDescription,
  } = getOptionDefinition(name)
  const isAppDefault = options.serves.kind === 'app' && givenOptions[name] === undefined
  if (isAppDefault && appDefaultDescription !== undefined) return appDefaultDescription
  // Show addresses as the user wrote them, including names, modes and owners.
  if (name === 'listen')
    return JSON.stringify([isAppDefault ? appDefault : (givenOptions.listen ?? standard)].flat())
  if (name === 'single') return options.isSingle ? 'on' : 'off'
  if (name === 'kids' && options.isSingle) return `${singleModeOptions.kids}`
  if (name === 'kids' && isAuto(name, givenOptions.kids)) return 'auto'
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
