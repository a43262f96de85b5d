/** Reports the files that this kid loads to the parent, for `--watch`. */

import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { setCloseOnExec } from '../../system/descriptors.js'
import { reportLoads } from './kid/report-loads.js'

export function attach({ inheritance }: KidProcess): KidFeature {
  const fd = inheritance.settings.loadedFd as number
  setCloseOnExec(fd)
  reportLoads(fd)
  return {}
}
