/**
 * Finds the options that the user has set, for messages that name them. A decision must not use
 * these functions: it reads a policy. Pure.
 */

import { servingOptionNames } from './contradictions.js'
import type { OptionName, Options, PreforkerConfig } from './registry.js'
import { poolSizeOptions, singleModeOptions } from './single-copy.js'

/** Whether the user has turned an option on, so that a report on the host should name it. */
export function isOptionInUse(options: Options, name: string): boolean {
  // The filter is on by default, but only kids with a `user` get it.
  if (name === 'seccomp') return options.user !== undefined && options.seccomp === 'on'
  const value: unknown = Reflect.get(options, name)
  const isOn = value !== undefined && value !== 'off' && value !== false
  return isOn && (options.given as readonly string[]).includes(name)
}

/** The option by which the user has set the pool's maximum size, if any. */
export function findPoolSizeOption({ given }: Options): OptionName | undefined {
  return (['kids', 'maxKids'] as const).find((name) => given.includes(name))
}

/**
 * The option that determined the value of `name`. In a fixed pool, `kids` determines all pool
 * sizes, and `single` determines `kids`.
 */
export function findDecidingOption(name: OptionName, { isSingle, given }: Options): OptionName {
  const isPoolSize = poolSizeOptions.includes(name)
  if (isSingle && (isPoolSize || name in singleModeOptions)) return 'single'
  return isPoolSize && given.includes('kids') ? 'kids' : name
}

/** The hint for a `reload({ handler })` whose error names an option that it has thereby dropped. */
export function describeOmittedOptions(
  message: string,
  { given }: Options,
  config: PreforkerConfig,
): string {
  const words = message
    .split(/\W+/)
    .filter((word) => !servingOptionNames.some((name) => name === word))
  const omitted = given.filter((name) => config[name] === undefined && words.includes(name))
  if (omitted.length === 0) return ''
  return `; a reload() that names what to serve replaces all options, so pass ${omitted.join(' and ')} too`
}
