/** Runs a program for each connection, like inetd. */

import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { prepareProgram } from './program.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  const { serves } = inheritance.settings
  return { serve: async () => prepareProgram('command' in serves ? serves.command : []) }
}
