/** Reports and closes a kid's debugger, for the `inspectKids` option. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import type { DebuggerAddress } from '../../../options/definitions/debugger.js'
import { closeDebugger, startDebugger } from './kid/debugger.js'

export function attach({ startupInfo, handleDependencies }: KidProcess): KidFeature {
  startDebugger(startupInfo.settings.debugger as DebuggerAddress, handleDependencies.signal)
  return {
    close: (isQuickStop) => {
      if (!isQuickStop) closeDebugger()
    },
  }
}
