/** The I/O of the parent's loop: clock, listeners and processes. A simulation supplies its own. */

import { Alarm } from '../../system/alarm.js'
import { close } from '../../system/descriptors.js'
import {
  backlogLength,
  closeListener,
  retireListener,
  shutListener,
} from '../../system/sockets/listeners.js'
import { type OnReadable, Watch } from '../../system/watch.js'
import {
  type KidEvents,
  type KidPartFactory,
  KidProcess,
  type Launcher,
} from '../kids/kid-process.js'
import type { KidSpec } from '../kids/spawn/kid-spec.js'
import { shed } from './shedding.js'

/** The arguments for spawning a kid. */
export interface SpawnRequest {
  readonly kid: KidSpec
  readonly factories: readonly KidPartFactory[]
  readonly launcher?: Launcher | undefined
}

/**
 * Creates a server's real I/O. The members behave like their namesakes in Node.js and src/system.
 */
export function realWorld() {
  return {
    /** Monotonic milliseconds. */
    now: performance.now.bind(performance),
    /** Runs the callback in the check phase, after all pending I/O has been handled. */
    setImmediate: (callback: () => void): void => void setImmediate(callback),
    alarm: (onTime: () => void): Pick<Alarm, 'set' | 'close'> => new Alarm(onTime),
    watch: (
      fd: number,
      onReadable: OnReadable,
    ): Pick<Watch, 'started' | 'start' | 'stop' | 'close'> => new Watch(fd, onReadable),
    waiting: backlogLength,
    shed,
    shutListener,
    closeListener,
    retireListener,
    close,
    /** Spawns a kid. @throws SystemError if there are no file descriptors for its pipes */
    spawn: ({ kid, factories, launcher }: SpawnRequest, on: KidEvents) =>
      new KidProcess(kid, on, factories, launcher),
  }
}

export type World = ReturnType<typeof realWorld>
