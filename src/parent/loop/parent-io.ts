/** The I/O of the parent's loop: clock, listeners and processes. A simulation supplies its own. */

import { Alarm } from '../../system/alarm.js'
import { close } from '../../system/descriptors.js'
import {
  backlogLength,
  closeListener,
  closeListenerForAllProcesses,
  shutDownListener,
} from '../../system/sockets/listeners.js'
import { FdWatcher, type OnReadable } from '../../system/watch.js'
import {
  type KidEvents,
  type KidLauncher,
  KidProcess,
  type KidResourceFactory,
} from '../kids/kid-process.js'
import type { KidSpec } from '../kids/spawn/kid-spec.js'
import { shedConnections } from './shedding.js'

/** The arguments for spawning a kid. */
export interface SpawnRequest {
  readonly kid: KidSpec
  readonly resourceFactories: readonly KidResourceFactory[]
  readonly launcher?: KidLauncher | undefined
}

/**
 * Creates a server's real I/O. The members behave like their namesakes in Node.js and src/system.
 */
export function createSystemIo() {
  return {
    /** Monotonic milliseconds. */
    now: performance.now.bind(performance),
    /** Runs the callback in the check phase, after all pending I/O has been handled. */
    setImmediate: (callback: () => void): void => void setImmediate(callback),
    alarm: (onTime: () => void): Pick<Alarm, 'set' | 'close'> => new Alarm(onTime),
    watch: (
      fd: number,
      onReadable: OnReadable,
    ): Pick<FdWatcher, 'started' | 'start' | 'stop' | 'close'> => new FdWatcher(fd, onReadable),
    backlogLength,
    shed: shedConnections,
    shutListener: shutDownListener,
    closeListener,
    retireListener: closeListenerForAllProcesses,
    close,
    /**
     * Spawns a kid.
     * @throws SystemError if there are no file descriptors for its pipes
     */
    spawn: ({ kid, resourceFactories, launcher }: SpawnRequest, on: KidEvents) =>
      new KidProcess(kid, on, resourceFactories, launcher),
  }
}

export type ParentIo = ReturnType<typeof createSystemIo>
