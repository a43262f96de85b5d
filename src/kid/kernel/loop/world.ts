/** All that the shell of a kid finds around it: a clock, timers and descriptors. A simulation gives it another world. */

import {
  accept,
  clientIsGone,
  close,
  isReadable,
  peek,
  pollEnd,
  read,
  waitUntil,
  writeText,
} from '../../../system/descriptors.js'
import { CoreWait } from '../../../system/processes/core-wait.js'
import { descriptorLimit } from '../../../system/processes/limits.js'
import { isNear, tcpAges } from '../../../system/tcp-info.js'
import { type OnReadable, Watch } from '../../../system/watch.js'

/** What `Watch` can do. */
export type Watching = Record<'start' | 'stop' | 'ref' | 'unref', () => void>

const system = {
  ...{ accept, writeText, close, isReadable, waitUntil, clientIsGone, isNear, agesOf: tcpAges },
  ...{ read: read as (fd: number, buffer: Buffer) => number, descriptorLimit },
  pollEnd,
}

/** The members are what Node.js and src/system call by the same names, and do the same. */
export type World = typeof system & {
  /** Milliseconds. The clock never goes back. */
  now(): number
  /** The call may come up to 2 ms early, and any time late. `unref` lets the process end without it. */
  setTimeout(act: () => void, milliseconds: number): { unref(): object }
  clearTimeout(timer: object | undefined): void
  /** Calls this in the check phase: once all has been heard that has come. */
  setImmediate(act: () => void): void
  watch(fd: number, onReadable: OnReadable): Watching
  /** For how many milliseconds in all this process was ready to run and had no core. */
  coreWait(): number
  /** For how many milliseconds in all the event loop had nothing to do. */
  idleTime(): number
  /** Whether a client has sent bytes that nobody has read. */
  hasUnreadBytes(fd: number): boolean
  /** What the list of processes calls this one. */
  setTitle(title: string): void
}

const coreWait = new CoreWait()
const oneByte = new Uint8Array(1)

/** The one in which clients are served. */
export const realWorld: World = {
  ...system,
  now: () => performance.now(),
  setTimeout,
  clearTimeout: clearTimeout as World['clearTimeout'],
  setImmediate,
  watch: (fd, onReadable) => new Watch(fd, onReadable),
  coreWait: () => coreWait.total,
  idleTime: () => performance.nodeTiming.idleTime,
  hasUnreadBytes: (fd) => peek(fd, oneByte) > 0,
  setTitle: (title) => {
    process.title = title
  },
}
