/** Reports the files that this kid loads to the parent, for `--watch`. */

import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { setCloseOnExec } from '../../system/descriptors.js'
import { reportLoads } from './kid/loaded-files.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  const fd = inheritance.settings.loadedFd as number
  setCloseOnExec(fd)
  reportLoads(fd)
  return {}
}
