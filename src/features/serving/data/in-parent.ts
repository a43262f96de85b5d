/** Sends each kid the option `data` of its generation. */

import { openStartupPipe } from '../../../parent/kids/spawn/startup-pipe.js'
import type { ParentFeature } from '../../../parent/loop/features.js'

export function passDataToKids(): ParentFeature {
  return {
    createKidResource: ({ options: { data } }) =>
      data && openStartupPipe('dataFd', data.getBytes()),
  }
}
