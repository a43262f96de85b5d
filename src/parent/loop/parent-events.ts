/** The callbacks through which the parent reports to its server. */

import type { ReportedEffect } from '../../core/events.js'
import type { KidNumber } from '../../core/numbers.js'
import type { OutputLine } from '../kids/kid-output.js'
import type { KidExit } from '../kids/kid-process.js'
import type { Pause } from './pauses.js'

/** Notifications from the core, and process events. */
export interface ParentEvents {
  onEffect(onEffect: ReportedEffect): void
  spawned(kid: KidNumber, pid: number): void
  /** Called before the effects of the kid's death. */
  ended(kid: KidNumber, pid: number | undefined, end: KidExit): void
  output(kid: KidNumber, line: OutputLine): void
  /** Receives an exception from handling a kid's output. */
  readonly outputFailed?: (error: unknown) => void
  /** The parent has resumed after a pause. */
  paused(pause: Pause): void
  /** Called at the end of every turn in which anything happened. */
  round(): void
}
