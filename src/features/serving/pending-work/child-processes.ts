/** Tracks the child processes that an app starts for its requests. */

import type { ChildProcess } from 'node:child_process'
import type { Cluster } from 'node:cluster'
import { subscribe } from 'node:diagnostics_channel'
import { loadBuiltinModule } from '../../../common/builtins.js'
import type { PendingWorkScope } from '../../../kid/lifecycle/drain-rules/facts.js'
import type { PendingItem } from '../../../kid/lifecycle/drain-rules/pending-items.js'
import type { Handles } from './handles.js'
import { LiveMap } from './live-map.js'

/** How long after its exit a child's output may take to arrive. A grandchild may hold the pipe. */
const outputGraceMs = 100

interface ChildTimes {
  readonly startedAt: number
  /** -Infinity until its `exit` event, which is missed if the app removes all listeners. */
  exitedAt: number
}

export class ChildProcesses {
  readonly #children = new LiveMap<ChildProcess, ChildTimes>(
    (child, { exitedAt }) => hasExited(child) && performance.now() - exitedAt >= outputGraceMs,
  )

  /** The children that were started earlier are long-lived, and belong to no request. */
  #backgroundStartedBefore = 0

  /** Tracks every child that is spawned from now on. */
  constructor() {
    subscribe('child_process', (message) => {
      const { process: child } = message as { process: ChildProcess }
      // Node.js publishes the object before it spawns, which may fail. The kid may come up before
      // the next tick, so the time is taken now.
      const startedAt = performance.now()
      process.nextTick(() => this.#trackChild(child, startedAt))
    })
  }

  markAsBackgroundWork(): void {
    this.#backgroundStartedBefore = performance.now()
  }

  /** The ref'd children. After the signal any of them may be running a job. */
  listPending(
    { childrenStartedSince, includesBackground, startupEndedAt }: PendingWorkScope,
    referenced: Handles,
  ): PendingItem[] {
    return this.#children
      .list()
      .filter(([child]) => referenced.has(child) || hasExited(child))
      .map(([child, { startedAt }]) => {
        const isBackground =
          !includesBackground && startedAt <= (startupEndedAt ?? this.#backgroundStartedBefore)
        const isLongLived = !includesBackground && startedAt < childrenStartedSince
        const description = `the child process ${child.spawnfile}`
        const isDueAfterDeadline = isBackground || isLongLived
        return { description, count: 1, id: child, isBackground, isDueAfterDeadline }
      })
  }

  #trackChild(child: ChildProcess, startedAt: number): void {
    // Skip cluster workers: they exit only after their primary has finished its work.
    const { workers = {} } = loadBuiltinModule('cluster') as unknown as Cluster
    const isWorker = Object.values(workers).some((each) => each?.process === child)
    if (child.pid === undefined || isWorker) return
    const times = { startedAt, exitedAt: Number.NEGATIVE_INFINITY }
    this.#children.set(child, times)
    child.once('close', () => this.#children.delete(child))
    child.once('exit', () => {
      times.exitedAt = performance.now()
    })
  }
}

function hasExited({ exitCode, signalCode }: ChildProcess): boolean {
  return typeof exitCode === 'number' || typeof signalCode === 'string'
}
