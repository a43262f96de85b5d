/** All that the loop of the parent finds around it: a clock, listeners and processes. A simulation gives it another world. */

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

/** What is needed to spawn a kid. */
export interface Wanted {
  readonly kid: WantedKid
  readonly makers: readonly PartMaker[]
  readonly launcher?: Launcher | undefined
}

/** The world in which kids are processes. Each server has its own. The members do what Node.js and src/system call by the same names. */
export function realWorld() {
  return {
    /** Milliseconds. The clock never goes back. */
    now: performance.now.bind(performance),
    /** Calls this in the check phase: once all has been heard that has come. */
    setImmediate: (act: () => void): void => void setImmediate(act),
    alarm: (onTime: () => void): Pick<Alarm, 'set' | 'close'> => new Alarm(onTime),
    watch: (
      fd: number,
      onReadable: OnReadable,
    ): Pick<Watch, 'started' | 'start' | 'stop' | 'close'> => new Watch(fd, onReadable),
    ...{ waiting, shed, shutListener, closeListener, retireListener, close },
    /** Starts a process. @throws SystemError if there are no descriptors for its pipes */
    spawn: ({ kid, makers, launcher }: Wanted, on: KidEvents) =>
      new KidProcess(kid, on, makers, launcher),
  }
}

export type World = ReturnType<typeof realWorld>
