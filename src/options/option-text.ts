/** Options as users type them: the flag of each, and the conversion of its text. */

import { isAuto } from './auto.js'
import { getOptionDefinition, type OptionName } from './registry.js'

/**
 * The raw option values from one source, by option name. List options such as `listen` are arrays.
 */
export type OptionTexts = ReadonlyMap<string, string | string[]>

/** The flag of an option: `--start-kids` for startKids. */
export function flagName(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

/**
 * Converts text to the option's value and validates it. Trims the carriage return that CRLF files
 * leave.
 */
export function parseOptionText(
  name: OptionName,
  text: string | string[],
  displayName: string,
): unknown {
  if (isAuto(name, text)) return 'auto'
  const { kind } = getOptionDefinition(name)
  const value = typeof text === 'string' ? (kind.fromText?.(text) ?? text.trim()) : text
  kind.parse(value, displayName)
  return value
}
