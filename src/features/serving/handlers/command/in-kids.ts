/** Runs a program for each connection, like inetd. */

import type { KidFeature } from '../../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { prepareProgram } from './program.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  const { serves } = startupInfo.settings
  return { serve: async () => prepareProgram('command' in serves ? serves.command : []) }
}
