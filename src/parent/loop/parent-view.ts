/** What features may read from the running parent, and what they may ask it to do. */

import type { Event } from '../../core/events.js'
import type { KidNumber, ListenerNumber } from '../../core/id-types.js'
import type { StateView } from '../../core/state-view.js'
import type { Options } from '../../options/registry.js'
import type { HeapCommand } from '../../protocol/commands.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { KidProcess } from '../kids/kid-process.js'
import type { KidActivity } from './features.js'

/** The events that features may report. They are the only way for a feature to change the state. */
export type FeatureEvent = Extract<
  Event,
  {
    type:
      | 'protocolViolation'
      | 'recycle'
      | 'overMemoryLimit'
      | 'noMemoryForKid'
      | 'taskLimit'
      | 'run'
      | 'upgrading'
      | 'skipPredrain'
      | 'inspected'
      | 'listenerTampered'
      | 'listenerVacated'
      | 'listeningChanged'
      | 'traffic'
      | 'responses'
      | 'connectionCounts'
      | 'fork'
      | 'appReady'
      | 'workerExit'
  }
>

/** `Parent` implements and documents the members. */
export interface ParentView {
  readonly state: StateView
  readonly listeners: readonly Listener[]
  readonly options: Options
  readonly outputFlushed: Promise<void>
  optionsOfGeneration(generation: number): Options
  pidOf(kid: KidNumber): number | undefined
  processOf(kid: KidNumber): Pick<KidProcess, 'pid' | 'spawnedAt' | 'output'> | undefined
  getKidActivity(kid: KidNumber): KidActivity
  backlogLengths(): number[]

  dispatch(event: FeatureEvent): void
  sendCommand(command: HeapCommand | 'proceed', kid: KidNumber): void
  pingSilentKids(): Promise<void>
  signalKid(kid: KidNumber, signal: NodeJS.Signals): boolean
  killKid(kid: KidNumber): void
  shedConnections(listener: ListenerNumber): number
  addListener(listener: Listener, replaces?: ListenerNumber): ListenerNumber
  setKidListening(kid: KidNumber, listener: ListenerNumber, on: boolean): void
  whileUnwatched(listener: ListenerNumber, callback: () => void): void
}
