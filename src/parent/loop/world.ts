/** The I/O of the parent's loop: clock, listeners and processes. A simulation supplies its own. */

import { Alarm } from '../../system/alarm.js'
import { close } from '../../system/descriptors.js'
import {
  closeListener,
  retireListener,
  shutListener,
  waiting,
} from '../../system/sockets/listeners.js'
import { type OnReadable, Watch } from '../../system/watch.js'
import { type KidEvents, KidProcess, type Launcher, type PartMaker } from '../kids/kid-process.js'
import type { WantedKid } from '../kids/spawn/wanted-kid.js'
import { shed } from './shedding.js'

/** The arguments for spawning a kid. */
export interface Wanted {
  readonly kid: WantedKid
  readonly makers: readonly PartMaker[]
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
    setImmediate: (act: () => void): void => void setImmediate(act),
    alarm: (onTime: () => void): Pick<Alarm, 'set' | 'close'> => new Alarm(onTime),
    watch: (
      fd: number,
      onReadable: OnReadable,
    ): Pick<Watch, 'started' | 'start' | 'stop' | 'close'> => new Watch(fd, onReadable),
    ...{ waiting, shed, shutListener, closeListener, retireListener, close },
    /** Spawns a kid. @throws SystemError if there are no file descriptors for its pipes */
    spawn: ({ kid, makers, launcher }: Wanted, on: KidEvents) =>
      new KidProcess(kid, on, makers, launcher),
  }
}

export type World = ReturnType<typeof realWorld>
