/**
 * Handles the requests of primaries, and registers the workers that they fork as kids. One instance
 * per server.
 */

import type { ReportedEffect } from '../../../../../core/events.js'
import type { KidNumber } from '../../../../../core/id-types.js'
import type { KidView } from '../../../../../core/state-view.js'
import { primaryOrSelf, workersOf } from '../../../../../core/units/members.js'
import { hasClients } from '../../../../../options/listen-address.js'
import { findPoolSizeOption } from '../../../../../options/set-options.js'
import type { KidLauncher, KidProcess } from '../../../../../parent/kids/kid-process.js'
import { openRequestPipes } from '../../../../../parent/kids/request-pipes.js'
import type { KidResource } from '../../../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../../../parent/kids/spawn/kid-spec.js'
import type { OpenPipe } from '../../../../../parent/kids/spawn/pipes.js'
import type { Handover, ParentFeature } from '../../../../../parent/loop/features.js'
import type { ParentView } from '../../../../../parent/loop/parent-view.js'
import type { ServerView } from '../../../../../parent/server/server-view.js'
import { restoreFromBackupLink } from '../../../../../system/sockets/socket-file.js'
import { emulatesClusterPrimary } from '../../parent/primary.js'
import type { RequiredPorts } from '../../parent/required-ports.js'
import { maxRequestBytes, parseUnitRequest, type UnitReply, type UnitRequest } from '../protocol.js'
import { WorkerLauncher } from './worker-launcher.js'
import { killProcessGroup, type WorkerProcess } from './worker-process.js'

/** Each worker costs the parent about ten descriptors. */
const maxWorkers = 1_024

/** The processes of a unit. Kept until the last one has exited. */
interface UnitProcesses {
  readonly primaryPid: number
  readonly workers: Map<KidNumber, WorkerProcess>
}

export class UnitRegistry implements ParentFeature {
  readonly #server: ServerView
  /** Keyed by the primary's kid number. */
  readonly #units = new Map<KidNumber, UnitProcesses>()
  /** Set while the core handles a `fork` event. */
  #launcher: WorkerLauncher | undefined
  readonly #isTrialRun: boolean
  readonly #requiredPortsOf: RequiredPorts['forUnit']
  #isUpgrade = false
  #oldParentWorkerCount = 0
  #lastLoggedGeneration = 0

  constructor(server: ServerView, isTrialRun: boolean, requiredPortsOf: RequiredPorts['forUnit']) {
    this.#requiredPortsOf = requiredPortsOf
    this.#server = server
    this.#isTrialRun = isTrialRun
  }

  async open(handover: Handover | undefined): Promise<void> {
    this.#isUpgrade = handover !== undefined
    this.#oldParentWorkerCount = handover?.listeningWorkerCount ?? 0
  }

  launcherFor({ identifiers }: KidSpec): KidLauncher | undefined {
    return identifiers.workerOf === undefined ? undefined : this.#launcher
  }

  createKidResource(
    { options, identifiers }: KidSpec,
    _: KidProcess,
    openPipe: OpenPipe,
  ): KidResource | undefined {
    const { number: kid, isPrimary, workerOf } = identifiers
    if (workerOf === undefined && !(isPrimary && emulatesClusterPrimary(options))) return undefined
    const { kidFds, ...pipes } = openRequestPipes(openPipe, {
      logName: 'a request about its cluster',
      maxBytes: maxRequestBytes,
      parse: parseUnitRequest,
      handle: async (request) => this.#handleRequest(kid, request),
      onInvalidRequest: (detail) =>
        this.#server.parent?.dispatch({ type: 'protocolViolation', kid, detail }),
    })
    return {
      ...pipes,
      unnamedFds: kidFds,
      settings: (toKidFd) => ({
        unitPipes: [toKidFd(kidFds[0]), toKidFd(kidFds[1])],
        isTrial: this.#isTrialRun,
        primaryPid: workerOf === undefined ? undefined : this.#units.get(workerOf)?.primaryPid,
      }),
    }
  }

  onEvent(event: ReportedEffect): void {
    if (event.type === 'up') this.#logAppControlsWorkers(event.kid)
    else if (event.type === 'gone') this.#removeKid(event.kid)
  }

  #handleRequest(sender: KidNumber, request: UnitRequest): UnitReply {
    const { parent } = this.#server
    const kid = parent?.state.kids.get(sender)
    if (parent === undefined || kid === undefined) return {}
    if (request.type === 'fork') return this.#handleFork(parent, kid, request)
    if (request.type === 'listens') {
      const { listener, on } = request
      if (listener < parent.state.listeners.length) parent.setKidListening(sender, listener, on)
      return {}
    }
    const unit = this.#units.get(sender)
    const worker = unit?.workers.get(request.kid)
    if (request.type === 'ready' && (worker !== undefined || request.kid === sender)) {
      parent.dispatch({ type: 'appReady', kid: request.kid })
    }
    // The parent may already have given up on the worker.
    if (unit === undefined || worker === undefined) return {}
    if (request.type === 'spawned' && !worker.attachToPid(request.pid, unit.primaryPid)) {
      parent.dispatch({
        type: 'protocolViolation',
        kid: sender,
        detail: 'named a worker that is not its child',
      })
    } else if (request.type === 'exit') {
      const { code, signal, isReplaced } = request
      const isCrash = request.isCrash || worker.wasKilled
      parent.dispatch({ type: 'workerExit', kid: request.kid, isCrash, isReplaced })
      worker.reportExit(isCrash ? { code, signal } : { code, signal, wasRequested: true })
    }
    return {}
  }

  #handleFork(
    parent: ParentView,
    kid: KidView,
    request: Extract<UnitRequest, { type: 'fork' }>,
  ): UnitReply {
    const { state } = parent
    const { pid, output } = parent.processOf(kid.number) ?? {}
    if (!kid.isPrimary || pid === undefined || output === undefined) {
      return { error: 'this kid is not the primary' }
    }
    const unit = this.#units.get(kid.number) ?? { primaryPid: pid, workers: new Map() }
    if (unit.workers.size >= maxWorkers) return { error: `there are ${maxWorkers} already` }
    this.#units.set(kid.number, unit)
    // Many primaries remove a stale socket file before they fork.
    for (const [number, { file }] of parent.listeners.entries()) {
      if (file !== undefined && state.listeners[number]?.open) restoreFromBackupLink(file)
    }
    const options = parent.optionsOfGeneration(kid.generation)
    const launcher = new WorkerLauncher(request, pid, output)
    this.#launcher = launcher
    parent.dispatch({
      type: 'fork',
      kid: kid.number,
      index: request.index,
      listeners: request.listeners.filter((number) => number < state.listeners.length),
      rules: {
        hasClients: hasClients(options),
        awaitsReadyMessage: options.waitReady === 'on',
        isTrialRun: (this.#isTrialRun || this.#isUpgrade) && !state.pool.hasEverBeenUp,
        oldParentWorkerCount: state.pool.hasEverBeenUp ? 0 : this.#oldParentWorkerCount,
        requiredPorts: this.#requiredPortsOf(kid.number),
      },
    })
    this.#launcher = undefined
    const { reply, process } = launcher
    if (reply.plan !== undefined && process !== undefined) unit.workers.set(reply.plan.kid, process)
    return reply
  }

  #removeKid(kid: KidNumber): void {
    for (const [primary, { primaryPid, workers }] of this.#units) {
      if (primary !== kid && !workers.delete(kid)) continue
      if (primary === kid) for (const worker of [...workers.values()]) worker.markOrphaned()
      if (workers.size > 0 || this.#server.parent?.state.kids.has(primary)) continue
      this.#units.delete(primary)
      killProcessGroup(primaryPid)
    }
  }

  /** Logs once for each generation that the app decides how many workers there are. */
  #logAppControlsWorkers(number: KidNumber): void {
    const { parent, log } = this.#server
    const kid = parent?.state.kids.get(number)
    const primary = parent && kid && primaryOrSelf(parent.state, kid)
    if (parent === undefined || primary?.unit === undefined) return
    const { generation } = primary
    if (generation <= this.#lastLoggedGeneration) return
    this.#lastLoggedGeneration = generation
    const workers = workersOf(parent.state, primary).length
    const count = `${workers} ${workers === 1 ? 'worker' : 'workers'}`
    log.info(
      { event: 'cluster.detected', kid: primary.number, workers },
      `the app forks ${count} with node:cluster, so it decides their number and is replaced as a whole; for a pool of kids that preforkd sizes and replaces one by one, set clusterPrimary to off`,
    )
    const options = parent.optionsOfGeneration(generation)
    const { maxKids } = options
    const option = findPoolSizeOption(options)
    if (option !== undefined && maxKids !== workers) {
      log.warn(
        { event: 'cluster.pool_size_ignored' },
        `${option} is ${maxKids}, but the app forks ${count}: ${option} has no effect, because the app decides their number`,
      )
    }
  }
}
