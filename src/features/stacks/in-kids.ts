/** Reports and closes a kid's debugger, for the `inspectKids` option. */

import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { closeDebugger, tellDebugger } from './kid/debugger.js'
import type { DebuggerPlace } from './options.js'

export function attach({ inheritance, parts }: OwnKid): KidFeature {
  tellDebugger(inheritance.settings.debugger as DebuggerPlace, parts.signal)
  return {
    close: (quits) => {
      if (!quits) closeDebugger()
    },
  }
}
