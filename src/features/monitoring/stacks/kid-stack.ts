/**
 * Takes a kid's stack, even during a busy loop, for blocked kids and for `ctl stack`. The kid writes
 * it to its scoreboard file, and never waits for the parent.
 */

import type { Options } from '../../../options/registry.js'
import type { KidProcess } from '../../../parent/kids/kid-process.js'
import { explainUnmetRequirements, probeHost } from '../../../parent/server/degradations.js'
import { cpuTimesOf } from '../../../system/processes/cpu-wait.js'
import { explainUnsupportedNode, stackSignal } from '../../../system/processes/stack-signal.js'
import { describeSyscall } from '../../../system/processes/system-call.js'
import { applySourceMaps } from './source-maps.js'
import { formatFrames, formatLateFrames, isEventLoopEntry } from './stack-frames.js'
import {
  isLateStack,
  type ReadStackBytes,
  readNewStack,
  readStackHeader,
  type StackRecord,
} from './stack-record.js'

/** How long a kid may take. One that waits for events or is in native code writes nothing. */
const writeTimeoutMs = 2_000
const pollIntervalMs = 20

/** What a kid was doing when it was examined. */
interface StackCapture {
  /** When it was examined, on the `performance.now` clock. */
  readonly capturedAt: number
  /**
   * Innermost frame first; empty if the stack could not be taken. If no JavaScript was running, it
   * is empty, or has a note and then the frames that ran next.
   */
  readonly stack: readonly string[]
  /** The system call that it was in, as words that follow "it was"; empty if unknown. */
  readonly call: string
  /** Why the kid could not be asked, as words that follow a colon; empty if it was asked. */
  readonly whyUnavailable: string
}

export type SignaledKid = Pick<KidProcess, 'pid' | 'signalIfHandled'>

export class KidStack {
  readonly #kid: SignaledKid
  readonly #read: ReadStackBytes
  readonly #options: Options
  /** The time of day at the kid's spawn, to compare with the times of files. */
  readonly #startedAt = Date.now()
  #pendingCapture: Promise<StackCapture> | undefined
  /** Undefined until the first capture has a result. */
  lastCapture: StackCapture | undefined

  constructor(kid: SignaledKid, read: ReadStackBytes, options: Options) {
    this.#kid = kid
    this.#read = read
    this.#options = options
  }

  /** Finds out what the kid is doing. Concurrent callers share one capture. Never rejects. */
  capture(): Promise<StackCapture> {
    this.#pendingCapture ??= this.#examineKid().finally(() => {
      this.#pendingCapture = undefined
    })
    return this.#pendingCapture
  }

  async #examineKid(): Promise<StackCapture> {
    const capturedAt = performance.now()
    const { sequence } = readStackHeader(this.#read)
    const { pid } = this.#kid
    const readCpuWaitMs = () => (pid === undefined ? 0 : (cpuTimesOf(pid)?.waitMs ?? 0))
    const readCall = () => (pid === undefined ? '' : (describeSyscall(pid) ?? ''))
    const callAtSignal = readCall()
    const cpuWaitAtSignalMs = readCpuWaitMs()
    const wasSignaled = this.#kid.signalIfHandled(stackSignal)
    const record = wasSignaled ? await this.#waitForRecord(sequence) : undefined
    const isLate =
      record !== undefined && isLateStack(record, Math.max(0, readCpuWaitMs() - cpuWaitAtSignalMs))
    const frames = record?.frames ?? []
    const format = isLate || isEventLoopEntry(frames) ? formatLateFrames : formatFrames
    const stack = format(frames)
    const capture = {
      capturedAt,
      stack,
      // Without a record, the kid is still where it was.
      call: stack.length > 0 ? '' : record === undefined ? readCall() : callAtSignal,
      whyUnavailable: wasSignaled ? '' : explainMissingHandler(pid),
    }
    // The kid may be killed before its source maps have been read.
    this.lastCapture = capture
    const originalFrames = await applySourceMaps(frames, this.#startedAt, this.#options)
    this.lastCapture = { ...capture, stack: format(originalFrames) }
    return this.lastCapture
  }

  async #waitForRecord(previousSequence: number): Promise<StackRecord | undefined> {
    for (let waitedMs = 0; waitedMs < writeTimeoutMs; waitedMs += pollIntervalMs) {
      await new Promise((resolve) => setTimeout(resolve, pollIntervalMs).unref())
      const record = readNewStack(this.#read, previousSequence)
      if (record !== undefined) return record
    }
    return undefined
  }
}

function explainMissingHandler(pid: number | undefined): string {
  const requirements = ['visibleKids', 'pidfd', 'signalMasks', 'sharedMemory'] as const
  return (
    explainUnsupportedNode() ??
    (pid === undefined ? undefined : explainUnmetRequirements(requirements, probeHost(pid))) ??
    'the kid is starting or exiting, or could not set up its signal handler, as under a low ulimit -f'
  )
}
