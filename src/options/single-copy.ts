/** Decides whether an app runs as one copy (option `single`). Pure. */

import { hasClients, type ListenAddress } from './listen-address.js'
import type { OptionValues } from './option-definition.js'

/** The options that `single` stands for. */
export const singleModeOptions = { kids: 1, reloadStep: 0 } as const

/** Any value of these, even `auto`, says that an app can run as several copies. */
export const poolSizeOptions = ['kids', 'startKids', 'minSpare', 'maxSpare', 'maxKids']

/** How hints name `single`. */
export const singleFlagHint = '--single (--kids 1 --reload-step 0)'

/** How hints say that an app runs as one copy by default, and what the user can do about that. */
export const oneCopyHint =
  "the app runs as one copy; if it can run as several, which share no memory, use --kids auto, or add kids: 'auto' to its configuration and reload"

/**
 * Whether `single` is on although the user has not set it. Most apps were written for one process,
 * and several copies would overwrite each other's files without any error. So an app gets a pool
 * only for an option that makes no sense without one.
 */
export function isSingleByDefault(userValues: OptionValues): boolean {
  const { app, listen = [], reloadStep = 0, clusterPrimary } = userValues
  if (app === undefined || !hasClients({ listen: listen as ListenAddress[] })) return false
  const isSet = (name: string): boolean => userValues[name] !== undefined
  const isDecided = ['single', ...poolSizeOptions, 'slots', 'canary'].some(isSet)
  return !isDecided && reloadStep === 0 && clusterPrimary !== 'off'
}
