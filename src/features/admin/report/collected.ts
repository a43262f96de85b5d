/**
 * Collects all the data that the admin interface shows. Samples once per second, even if no client
 * is connected.
 */

import { performance } from 'node:perf_hooks'
import { queuedInKids } from '../../../core/listeners/newest-first.js'
import type { Parent } from '../../../parent/loop/parent.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import { monotonicOffset } from '../../../system/event-loop.js'
import { Overloads } from '../../overload-log/in-parent.js'
import type { Spell } from '../../overload-log/spell.js'
import { Scoreboard } from '../../scoreboard/in-parent.js'
import type { ClientCounts } from '../door.js'
import { type Project, projectsOf } from '../project.js'
import { ClientShare } from './client-share.js'
import { Crashes } from './crashes.js'
import { addEventLoopSample, type EventLoopHistory } from './event-loops.js'
import { isFailing } from './failing.js'
import { Feed } from './feed.js'
import { History } from './history.js'
import { Processes } from './processes.js'
import { Requests } from './requests.js'
import { Samples, sampleOf } from './samples.js'

export class Collected {
  readonly server: Preforker
  readonly clients: ClientCounts = { dropped: 0, refused: 0 }
  readonly samples = new Samples()
  readonly processes = new Processes()
  readonly requests = new Requests()
  /** Event loop history by kid number. */
  eventLoops = new Map<number, EventLoopHistory>()
  /** The weight that the agent-check reports. */
  readonly share = new ClientShare()
  readonly crashes = new Crashes()
  readonly history: History
  readonly feed: Feed
  #overload: Spell | undefined
  #projects: readonly Project[] | undefined

  constructor(server: Preforker) {
    this.server = server
    this.history = new History(server)
    this.feed = new Feed(server, this.clients)
    // Find the projects early, because a deploy may delete their directories later.
    const findProjects = () => {
      this.#projects = projectsOf(server)
    }
    server.on('ready', findProjects).on('reload', findProjects)
  }

  get projects(): readonly Project[] {
    return this.#projects ?? projectsOf(this.server)
  }

  /** Whether the server is running, but no kid is up and none can start. */
  get isFailing(): boolean {
    const { parent, doing } = this.server
    if (parent === undefined || doing !== 'running') return false
    return isFailing(parent.state, waitingAt(parent), performance.now())
  }

  /** Takes one sample of all figures. */
  look(): void {
    const { server, processes, requests } = this
    const { parent } = server
    if (parent === undefined) return
    this.#lookAtOverload()
    const lookedAt = performance.now()
    processes.look(parent)
    const scoreboard = server.part(Scoreboard)
    if (scoreboard !== undefined) {
      requests.look(scoreboard)
      this.#sampleEventLoops(parent, scoreboard, lookedAt)
    }
    const sample = sampleOf(parent.state, waitingAt(parent), processes, requests.report(1))
    this.samples.add(sample, (seconds) => requests.report(seconds))
  }

  /** In a large pool, only some kids have had /proc read since `sampledAt`. */
  #sampleEventLoops({ state }: Parent, scoreboard: Scoreboard, lookedAt: number): void {
    const before = this.eventLoops
    this.eventLoops = new Map()
    for (const { number, ping } of state.kids.values()) {
      // Read the clock first, so that a delay in the parent cannot make the kid's turn look longer.
      const now = performance.now()
      const record = scoreboard.eventLoopOf(number)
      if (record === undefined) continue
      const usage = this.processes.of(number)
      const history = addEventLoopSample(before.get(number), {
        now: monotonicOffset + now,
        record,
        cpuTime: usage !== undefined && usage.at >= lookedAt ? usage.mainCpu : undefined,
        unresponsiveFor: ping?.isLate ? now - ping.since : 0,
      })
      this.eventLoops.set(number, history)
    }
  }

  #lookAtOverload(): void {
    const before = this.#overload
    this.#overload = this.server.part(Overloads)?.told
    const on = this.#overload !== undefined
    const changed = this.#overload?.since ?? before?.last
    if (on === (before !== undefined) || changed === undefined) return
    this.feed.add('overload', { at: Math.round(Date.now() - performance.now() + changed), on })
  }

  /** Updates the balancer weight from the current load. */
  lookAtShare(): void {
    const { parent } = this.server
    if (parent !== undefined) this.share.look(parent.state, waitingAt(parent))
  }

  /** The reason why the server should get no new connections, or undefined if it is ready. */
  whyUnready(): string | undefined {
    const { doing, parent } = this.server
    const state = parent?.state
    if (state?.ending.handedOver) return 'has handed over to another parent'
    if (state === undefined || doing === 'starting') return 'is starting'
    if (state.phase === 'parked') return 'is parked'
    if (doing !== 'running') return 'is stopping'
    if (this.isFailing) return 'has no kid, and none can start'
    const { unreadyAfter } = this.server.options
    const { began } = state.overload
    const lasts = began === undefined ? 0 : performance.now() - began
    if (unreadyAfter === undefined || lasts < unreadyAfter) return undefined
    return `has been overloaded for ${Math.round(lasts / 100) / 10} s`
  }
}

/** Counts the connections that wait in all backlogs and in the kids' queues. */
function waitingAt(parent: Parent): number {
  return parent
    .depths()
    .reduce((sum, depth) => sum + Math.max(0, depth), queuedInKids(parent.state))
}
