/** Reports the files that this kid loads to the parent, for `--watch`. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { setCloseOnExec } from '../../../system/descriptors.js'
import { reportLoadedFiles } from './kid/report-loads.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  const fd = startupInfo.settings.loadedFd as number
  setCloseOnExec(fd)
  reportLoadedFiles(fd)
  return {}
}
