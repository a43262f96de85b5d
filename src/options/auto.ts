/** The value `auto`, which leaves an option unset, and the defaults that are documented as `auto`. */

import { UsageError } from '../common/errors.js'
import { formatDefaultValue, getOptionDefinition, type OptionName } from './registry.js'

/** Whether the input is `auto`, unless that is a value of this option, such as a name or a path. */
export function isAuto(name: OptionName, input: unknown): boolean {
  const { kind } = getOptionDefinition(name)
  // A flag that can be repeated always gives a list.
  const word = kind.isList && Array.isArray(input) && input.length === 1 ? input[0] : input
  if (typeof word !== 'string' || word.trim().toLowerCase() !== 'auto') return false
  if (kind.isPath || kind.placeholder === undefined) return false
  try {
    kind.parse(input, name)
    return false
  } catch (error) {
    if (error instanceof UsageError) return true
    throw error
  }
}

/** The default for the help and the manual: a value, or `auto` and its meaning. Empty if none. */
export function describeDefault(name: OptionName): string {
  const text = getOptionDefinition(name).autoDescription ?? formatDefaultValue(name)
  const isPhrase = text.includes(' ')
  return isPhrase && isAuto(name, 'auto') ? `auto: ${text}` : text
}
