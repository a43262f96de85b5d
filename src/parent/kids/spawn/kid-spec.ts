/** The input for spawning a kid. */

import type { Options } from '../../../options/registry.js'
import type { KidFiles } from '../../../system/processes/kid-files.js'
import type { Listener } from '../../../system/sockets/listeners.js'
import type { Release } from './release.js'

/** The numbers that identify a kid. */
export interface KidIdentifiers {
  readonly number: number
  readonly index: number
  readonly generation: number
  /** Whether the kid's app should see itself as the node:cluster primary. */
  readonly isPrimary?: boolean
  /** For a cluster worker: the number of its primary. */
  readonly workerOf?: number
}

/** The specification of a kid to spawn. */
export interface KidSpec {
  readonly options: Options
  /** The release of the kid's generation. */
  readonly release: Release
  readonly listeners: readonly Listener[]
  readonly identifiers: KidIdentifiers
  /** The open files that the kid is started from. If empty, it is started from disk. */
  readonly files: KidFiles
}
