/** Policies for tests that build a kid's settings or a server's options themselves. */

import { namesServeTarget, parseOptions } from '../../../src/options/parse.js'
import type { Policies } from '../../../src/options/policies.js'
import type { PreforkerConfig } from '../../../src/options/registry.js'

/** The policies of these options. Unless they name what to serve, that is an HTTP handler. */
export function policiesWith(options: PreforkerConfig = {}): Policies {
  const target = namesServeTarget(options) ? {} : ({ handler: 'h.js', protocol: 'http' } as const)
  return parseOptions({ ...target, ...options }).policies
}
