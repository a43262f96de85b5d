/** Reports the files that this kid loads to the parent, for `--watch`. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { reportLoadedFiles } from './kid/report-loads.js'

export function attach({ notifications }: KidProcess): KidFeature {
  reportLoadedFiles((file) => notifications.send({ type: 'fileLoaded', ...file }))
  return {}
}
