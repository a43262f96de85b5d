/** Tracks the worker threads of an app. */

import { subscribe } from 'node:diagnostics_channel'
import type { Worker } from 'node:worker_threads'
import type { PendingWorkScope } from '../../../../../kid/lifecycle/feature.js'
import type { PendingItem } from '../../../../../kid/lifecycle/unfinished-work.js'
import { LiveMap } from './live-map.js'

export class WorkerThreads {
  readonly #workers = new LiveMap<Worker, { isBackground: boolean }>(hasExited)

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
  }

  /**
   * The ref'd workers. One that waits for I/O looks like an idle member of a pool, so a worker gets
   * the time of a timer. One that computes also shows in the CPU time, and gets all the time.
   */
  listPending(scope: PendingWorkScope): PendingItem[] {
    const now = performance.now()
    const referenced = this.#workers.list().filter(([worker]) => isReferenced(worker))
    return referenced.map(([, { isBackground }]) => {
      const deadline = isBackground ? scope.backgroundDeadline : scope.timersDeadline
      const isDueAfterDeadline = now >= deadline
      return { description: 'a worker thread', count: 1, isBackground, isDueAfterDeadline }
    })
  }
}

function hasExited(worker: Worker): boolean {
  return worker.threadId === -1
}

/** A worker has no `hasRef()`, but its native part has. */
function isReferenced(worker: Worker): boolean {
  const key = Object.getOwnPropertySymbols(worker).find((each) => each.description === 'kHandle')
  return key === undefined || Reflect.get(worker, key)?.hasRef?.() !== false
}
