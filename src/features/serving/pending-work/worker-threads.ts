/** Tracks the worker threads of an app. */

import { subscribe } from 'node:diagnostics_channel'
import type { Worker } from 'node:worker_threads'
import type { PendingWorkScope } from '../../../kid/lifecycle/drain-rules/facts.js'
import type { PendingItem } from '../../../kid/lifecycle/drain-rules/pending-items.js'
import { findReferencedHandles, type Handles } from './handles.js'
import { LiveMap } from './live-map.js'

/** The types of Node.js 20 lack this method. */
interface MessagePort {
  hasRef(): boolean
}

const firstPortCheckMs = 10
const maxPortCheckMs = 3_600_000

export class WorkerThreads {
  readonly #workers = new LiveMap<Worker, { isBackground: boolean }>(hasExited)
  /** The message ports that have been ref'd ever since the first client, as far as is known. */
  #backgroundPorts: MessagePort[] = []
  #portTimer: NodeJS.Timeout | undefined

  /** Tracks every worker that is created from now on. */
  constructor() {
    subscribe('worker_threads', (message) => {
      const { worker } = message as { worker: Worker }
      this.#workers.set(worker, { isBackground: false })
      worker.once('exit', () => this.#workers.delete(worker))
    })
  }

  markAsBackgroundWork(): void {
    for (const [, state] of this.#workers.list()) state.isBackground = true
    this.#backgroundPorts = listPorts(findReferencedHandles())
    this.#checkBackgroundPorts(firstPortCheckMs)
  }

  /**
   * The ref'd workers. One that waits for I/O looks like an idle member of a pool, so a worker gets
   * the time of a timer. One that computes also shows in the CPU time, and gets all the time.
   * A pool such as Piscina refs no worker, but a message port during each task.
   */
  listPending(scope: PendingWorkScope, handles = findReferencedHandles()): PendingItem[] {
    const now = performance.now()
    const workers = this.#workers.list()
    const states = workers.filter(([worker]) => isReferenced(worker)).map(([, state]) => state)
    // Without a thread, nobody could answer on a port.
    const hasTask =
      workers.length > 0 && listPorts(handles).some((port) => !this.#backgroundPorts.includes(port))
    if (hasTask && states.every(({ isBackground }) => isBackground))
      states.push({ isBackground: false })
    return states.map(({ isBackground }) => {
      const deadline = isBackground ? scope.backgroundDeadline : scope.timersDeadline
      const isDueAfterDeadline = now >= deadline
      return { description: 'a worker thread', count: 1, isBackground, isDueAfterDeadline }
    })
  }

  /**
   * Piscina also refs a port while its thread starts, and in a reload the first client comes before
   * that has ended. No event reports an `unref()`, so this polls, with a backoff.
   */
  #checkBackgroundPorts(nextDelayMs: number): void {
    clearTimeout(this.#portTimer)
    this.#backgroundPorts = this.#backgroundPorts.filter((port) => port.hasRef())
    if (this.#backgroundPorts.length === 0 || nextDelayMs > maxPortCheckMs) return
    const check = () => this.#checkBackgroundPorts(1.5 * nextDelayMs)
    this.#portTimer = setTimeout(check, nextDelayMs).unref()
  }
}

/** By name, because importing the class would load node:worker_threads. */
function listPorts(handles: Handles): MessagePort[] {
  return [...handles].filter(
    (each): each is MessagePort => each.constructor?.name === 'MessagePort',
  )
}

function hasExited(worker: Worker): boolean {
  return worker.threadId === -1
}

/** A worker has no `hasRef()`, but its native part has. */
function isReferenced(worker: Worker): boolean {
  const key = Object.getOwnPropertySymbols(worker).find((each) => each.description === 'kHandle')
  return key === undefined || Reflect.get(worker, key)?.hasRef?.() !== false
}
