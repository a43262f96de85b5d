/** What is needed to spawn a kid. */

import type { Options } from '../../../options/registry.js'
import type { Serves } from '../../../options/serves.js'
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

/** What this kid serves with: the release's entry file, unless a feature has chosen another. */
export function servesOf({ options, release }: WantedKid): Serves {
  const { serves } = options
  const { serves: given } = release.options
  if (!('path' in serves && 'path' in given && 'path' in release.serves)) return release.serves
  const path = serves.path === given.path ? release.serves.path : release.paths.pin(serves.path)
  return { ...serves, path }
}
