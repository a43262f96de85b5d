/** The callbacks through which the parent reports to its server. */

import type { KidEnding, ReportedEffect } from '../../core/events.js'
import type { KidNumber } from '../../core/id-types.js'
import type { OutputLine } from '../kids/kid-output.js'
import type { KidExit } from '../kids/kid-process.js'
import type { OutputPipe } from '../kids/output-pipe.js'
import type { Pause } from './pauses.js'

/** Notifications from the core, and process events. */
export interface ParentEvents {
  onEffect(onEffect: ReportedEffect): void
  /** Whether anybody needs the effect `statusReceived` now. */
  observesStatuses?(): boolean
  onKidSpawned(kid: KidNumber, pid: number): void
  /** Called before the effects of the kid's death. */
  onKidExit(kid: KidNumber, pid: number | undefined, end: KidExit, ending: KidEnding): void
  onKidOutput(kid: KidNumber, line: OutputLine): void
  /** Receives an exception from handling a kid's output. */
  readonly onOutputError?: (error: unknown) => void
  /** Takes over an output pipe that another process keeps open after the kid's death. */
  onOutputLeftOpen?(kid: KidNumber, pipe: OutputPipe): void
  /** The parent has resumed after a pause. */
  onResumedFromPause(pause: Pause): void
  /** Called at the end of every turn in which anything happened. */
  onTurnEnd(): void
}
