/**
 * Takes a kid's stack, even during a busy loop, for blocked kids and for `ctl stack`. The kid writes
 * it to its scoreboard file, and never waits for the parent.
 */

import type { Options } from '../../../options/registry.js'
import type { KidProcess } from '../../../parent/kids/kid-process.js'
import { explainUnmetRequirements, probeHost } from '../../../parent/server/degradations.js'
import { explainUnsupportedNode, stackSignal } from '../../../system/processes/stack-signal.js'
import { describeSyscall } from '../../../system/processes/system-call.js'
import { applySourceMaps } from './source-maps.js'
import { formatFrames } from './stack-frames.js'
import {
  type CompiledFrame,
  type ReadStackBytes,
  readNewStack,
  readStackHeader,
} from './stack-record.js'

/** How long a kid may take. One that waits for events or is in native code writes nothing. */
const writeTimeoutMs = 2_000
const pollIntervalMs = 20

/** What a kid was doing when it was examined. */
interface StackCapture {
  /** When it was examined, on the `performance.now` clock. */
  readonly capturedAt: number
  /** Innermost frame first; empty if no JavaScript was running or the stack could not be taken. */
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
    const wasSignaled = this.#kid.signalIfHandled(stackSignal)
    const frames = wasSignaled ? await this.#waitForFrames(sequence) : []
    const { pid } = this.#kid
    const capture = {
      capturedAt,
      stack: formatFrames(frames),
      call: (frames.length === 0 && pid !== undefined ? describeSyscall(pid) : undefined) ?? '',
      whyUnavailable: wasSignaled ? '' : explainMissingHandler(pid),
    }
    // The kid may be killed before its source maps have been read.
    this.lastCapture = capture
    const originalFrames = await applySourceMaps(frames, this.#options)
    this.lastCapture = { ...capture, stack: formatFrames(originalFrames) }
    return this.lastCapture
  }

  async #waitForFrames(previousSequence: number): Promise<readonly CompiledFrame[]> {
    for (let waitedMs = 0; waitedMs < writeTimeoutMs; waitedMs += pollIntervalMs) {
      await new Promise((resolve) => setTimeout(resolve, pollIntervalMs).unref())
      const frames = readNewStack(this.#read, previousSequence)
      if (frames !== undefined) return frames
    }
    return []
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
