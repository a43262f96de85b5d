/** Provides `kid.data`. */

import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { readStartupPipe } from '../../../kid/lifecycle/startup-pipe.js'

export function attach({ startupInfo, handleDependencies }: KidProcess): undefined {
  handleDependencies.data = readStartupPipe(startupInfo.settings.dataFd as number)
}
