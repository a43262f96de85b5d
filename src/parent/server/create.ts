/** Creates a server from options. */

import { parseOptions } from '../../options/parse.js'
import type { PreforkerOptions } from '../../options/registry.js'
import { usableCpus } from '../../system/processes/cgroups.js'
import { Preforker } from './preforker.js'

/**
 * Creates a server, which opens and spawns nothing until `start`. Throws UsageError for an invalid
 * option.
 */
export function createPreforker(options: PreforkerOptions): Preforker {
  return new Preforker(parseOptions(options, usableCpus()))
}
