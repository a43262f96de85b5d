/**
 * The kid runtime's interface to clocks, timers and descriptors. Simulations substitute their own.
 */

// The global `performance` is a getter, which costs more than reading the clock.
import { performance } from 'node:perf_hooks'
import {
  accept,
  close,
  isClientGone,
  isReadable,
  peek,
  pollPeerState,
  read,
  waitForDescriptor,
  writeText,
} from '../../../system/descriptors.js'
import { CpuWait } from '../../../system/processes/cpu-wait.js'
import { descriptorLimit } from '../../../system/processes/descriptor-limits.js'
import { releaseFreeMemory } from '../../../system/processes/own-memory.js'
import { setKidTitle } from '../../../system/processes/title.js'
import { isLocalPeer, readTcpIdleTimes } from '../../../system/tcp-info.js'
import { readTimeScale } from '../../../system/time-scale.js'
import { FdWatcher, type OnReadable } from '../../../system/watch.js'
import { runOnEmptyStack } from '../handler/fresh-context.js'
import { hasPendingImmediates } from './pending-immediates.js'
import { runAtPollEnd } from './poll-end.js'

/** The methods of `FdWatcher` that the runtime uses. */
export type WatchControl = Record<'start' | 'stop' | 'ref' | 'unref', () => void>

const systemFunctions = {
  accept,
  writeText,
  close,
  isReadable,
  waitUntil: waitForDescriptor,
  isClientGone,
  isNear: isLocalPeer,
  tcpAgesOf: readTcpIdleTimes,
  read: read as (fd: number, buffer: Buffer) => number,
  descriptorLimit,
  pollPeerState,
}

/** Members behave like the functions of the same name in Node.js and src/system. */
export type KidIo = typeof systemFunctions & {
  /** The factor on the thresholds for a slow machine: see system/time-scale.ts. */
  readonly timeScale: number
  /** A monotonic clock, in milliseconds. */
  now(): number
  /**
   * The timer may fire up to 2 ms early, or any amount late. `unref` lets the process exit without
   * it. The callback runs on an empty stack.
   */
  setTimeout(callback: () => void, milliseconds: number): { unref(): object }
  clearTimeout(timer: object | undefined): void
  /** Runs the callback in the check phase, after pending I/O, and in the caller's async context. */
  setImmediate(callback: () => void): void
  /** Whether an immediate waits for the check phase. Not for use in that phase. */
  hasPendingImmediates(): boolean
  /** For code that may reach another client than the caller's. A simulation runs it at once. */
  runOnEmptyStack(work: () => void): void
  /** For code that accepts, or starts a client's work: see poll-end.ts. */
  runAtPollEnd(work: () => void): void
  watch(fd: number, onReadable: OnReadable): WatchControl
  /** Total time that this process was runnable but waiting for a CPU. */
  cpuWaitMs(): number
  /** Total idle time of the event loop, in milliseconds. */
  idleTimeMs(): number
  /** Whether the socket's receive buffer has data. */
  hasUnreadBytes(fd: number): boolean
  /** The start of that data, as Latin-1. A simulation has no bytes. */
  peekText?(fd: number, maxBytes: number): string
  /** Sets `process.title`. */
  setTitle(title: string): void
  /** A simulation has no memory to release. */
  releaseFreeMemory?(): void
}

const cpuWaitMs = new CpuWait()
const oneByte = new Uint8Array(1)

/** The argument of the kid's own timers, which a drain must not take for work of the app. */
export const kidTimerMark = Symbol('kid timer')
const nativeSetTimeout = setTimeout
const nativeClearTimeout = clearTimeout
/** Timers that have fired and wait for an empty stack. They can still be cleared. */
const firedTimers = new Set<object>()

/** A timer is often set within one client's call, and then serves others. */
function setKidTimeout(callback: () => void, milliseconds: number): NodeJS.Timeout {
  const onTimeout = () => {
    firedTimers.add(timer)
    runOnEmptyStack(() => firedTimers.delete(timer) && callback())
  }
  const timer = nativeSetTimeout<[symbol]>(onTimeout, milliseconds, kidTimerMark)
  return timer
}

function clearKidTimeout(timer: NodeJS.Timeout | undefined): void {
  if (timer === undefined) return
  firedTimers.delete(timer)
  nativeClearTimeout(timer)
}

/** The implementation for real kids. */
export const systemIo: KidIo = {
  ...systemFunctions,
  timeScale: readTimeScale(),
  now: () => performance.now(),
  setTimeout: setKidTimeout,
  clearTimeout: clearKidTimeout,
  setImmediate,
  hasPendingImmediates,
  runOnEmptyStack,
  runAtPollEnd,
  watch: (fd, onReadable) => new FdWatcher(fd, onReadable),
  cpuWaitMs: () => cpuWaitMs.totalMs,
  idleTimeMs: () => performance.nodeTiming.idleTime,
  hasUnreadBytes: (fd) => peek(fd, oneByte) > 0,
  peekText(fd, maxBytes) {
    const buffer = Buffer.allocUnsafe(maxBytes)
    return buffer.toString('latin1', 0, peek(fd, buffer))
  },
  setTitle: setKidTitle,
  releaseFreeMemory,
}
