/** Turns on the colors of `console` and of color libraries, because the log is on a terminal. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'

const colorVariables = ['FORCE_COLOR', 'NO_COLOR', 'NODE_DISABLE_COLORS']

export function attach({ startupInfo }: KidProcess): KidFeature {
  const { env } = process
  if (colorVariables.some((name) => env[name] !== undefined)) return {}
  // Not a real variable: the app's child processes would inherit that, and print colors into the
  // pipes that the app parses.
  const FORCE_COLOR = { value: startupInfo.settings.forceColor, writable: true }
  Object.setPrototypeOf(env, Object.create(Object.getPrototypeOf(env), { FORCE_COLOR }))
  return {}
}
