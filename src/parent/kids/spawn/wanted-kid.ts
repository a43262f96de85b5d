/** What is needed to spawn a kid. */

import type { Options } from '../../../options/registry.js'
import type { KidFiles } from '../../../system/processes/kid-files.js'
import type { Listener } from '../../../system/sockets/listeners.js'
import type { Release } from './release.js'

/** The numbers of a kid. */
export interface KidNumbers {
  readonly number: number
  readonly index: number
  readonly generation: number
  /** Whether a program that listens is to be the primary of its cluster. */
  readonly isPrimary?: boolean
  /** The kid whose program forks this one. */
  readonly workerOf?: number
}

/** The kid to start. */
export interface WantedKid {
  readonly options: Options
  /** The release of its generation. */
  readonly release: Release
  readonly listeners: readonly Listener[]
  readonly numbers: KidNumbers
  /** What it is started from. If there are none, that lies on disk. */
  readonly files: KidFiles
}
