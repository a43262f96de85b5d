/** Ends the processes that a kid has started, once the kid has exited (`killChildren`). */

import { setTimeout as sleep } from 'node:timers/promises'
import { ProcessTree } from './process-tree.js'
import type { KidResource } from './spawn/kid-resource.js'

/** How long the processes have to exit after SIGTERM. */
const killTimeoutMs = 2_000
const exitPollIntervalMs = 50
const scanIntervalMs = 1_000

/*
 * A kid leads its own process group, which holds most of its descendants. Those that have left it,
 * such as Puppeteer's browser, can be traced to the kid only while it is alive. So they are
 * recorded once a second, in case it crashes, and again whenever the parent is about to end it or
 * the kid has spawned a `detached` child.
 */
export class ChildProcesses implements KidResource {
  readonly #getPid: () => number | undefined
  #tree: ProcessTree | undefined
  #scanTimer: NodeJS.Timeout | undefined
  #ended: Promise<void> = Promise.resolve()

  /** `getPid` returns the kid's pid, once that is known. */
  constructor(getPid: () => number | undefined) {
    this.#getPid = getPid
  }

  start(): void {
    this.recordDescendants()
    this.#scanTimer = setInterval(() => this.recordDescendants(), scanIntervalMs).unref()
  }

  recordDescendants(): void {
    const pid = this.#getPid()
    if (pid !== undefined) this.#tree ??= new ProcessTree(pid)
    this.#tree?.scanDescendants()
  }

  onReaped(): void {
    clearInterval(this.#scanTimer)
    if (this.#tree !== undefined) this.#ended = terminateTree(this.#tree)
  }

  /** Delays the parent's own exit until SIGKILL was sent or is not needed. */
  end(): Promise<void> {
    return this.#ended
  }
}

async function terminateTree(tree: ProcessTree): Promise<void> {
  const deadline = performance.now() + killTimeoutMs
  let isAlive = tree.signal('SIGTERM')
  while (isAlive && performance.now() < deadline) {
    await sleep(exitPollIntervalMs)
    isAlive = tree.signal(0)
  }
  if (isAlive) tree.signal('SIGKILL')
}
