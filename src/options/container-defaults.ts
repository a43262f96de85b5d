/** The defaults that the option `container` changes. Pure. */

import { parseListenAddress } from './listen-address.js'
import type { OptionValues } from './option-definition.js'
import type { Options } from './registry.js'

/** Docker sends SIGKILL after 10 s. The last second is for killing kids and flushing the log. */
const stopTimeoutMs = 9_000

/** Collectors such as GKE's file a line on stderr as an error. */
export const containerLogOptions = { logFile: '-', logSeverity: 'on' } as const

/**
 * The values for the options that are not set. They are applied last: the platform limits only a
 * stop, so `leaveTimeout` and `drainGrace` must not follow the shorter `stopTimeout`.
 */
export function containerDefaults(explicitOptions: OptionValues): Partial<Options> {
  const { app, container, log, kidOutput = 'log' } = explicitOptions
  if (container !== 'on') return {}
  const defaults = {
    stopTimeout: stopTimeoutMs,
    ...(app === undefined && { listen: [parseListenAddress(':8000', 'listen')] }),
    ...(log === undefined && containerLogOptions),
    // Raw output has no severities, and a log on stdout would take the app's stderr with it.
    ...(kidOutput !== 'log' && { logFile: undefined }),
  }
  return Object.fromEntries(
    Object.entries(defaults).filter(([name]) => !Object.hasOwn(explicitOptions, name)),
  )
}
