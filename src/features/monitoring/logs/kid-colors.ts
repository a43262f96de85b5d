/** Lets kids print colors if their output ends on a terminal, although it goes through a pipe. */

import { isatty, WriteStream } from 'node:tty'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

/** The value of FORCE_COLOR for each color depth in bits. A depth of 1 means no colors. */
const forceColorByColorDepth: Readonly<Record<number, string>> = { 4: '1', 8: '2', 24: '3' }

export function passColorsToKids({ reporter }: ServerView): ParentFeature {
  return {
    createKidResource({ options }) {
      // Raw output goes to the parent's stdout, and the log to its stderr.
      const isShown = reporter.log.hasColors && (options.kidOutput === 'log' || isatty(1))
      const forceColor = isShown && forceColorByColorDepth[WriteStream.prototype.getColorDepth()]
      return forceColor ? { settings: () => ({ forceColor }) } : undefined
    },
  }
}
