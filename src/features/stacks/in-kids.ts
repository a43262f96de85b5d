/** Reports and closes a kid's debugger, for the `inspectKids` option. */

import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { closeDebugger, startDebugger } from './kid/debugger.js'
import type { DebuggerAddress } from './options.js'

export function attach({ inheritance, parts }: KidProcess): KidFeature {
  startDebugger(inheritance.settings.debugger as DebuggerAddress, parts.signal)
  return {
    close: (isQuickStop) => {
      if (!isQuickStop) closeDebugger()
    },
  }
}
