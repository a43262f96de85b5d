/**
 * A reload or an upgrade succeeds only once the new release listens on every port and Unix socket
 * that all old kids listen on.
 *
 * While old kids serve, the first new kid is not up without these ports. If that would leave nobody
 * to serve, as with one copy, the kid comes up at once, and only the result waits.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { KidError } from '../../../../common/errors.js'
import type { KidNumber, ListenerNumber } from '../../../../core/id-types.js'
import type { KidView } from '../../../../core/state-view.js'
import { listUpKids, workersOf } from '../../../../core/units/members.js'
import type { RequiredPort } from '../../../../core/units/unit-record.js'
import type { SocketAddress } from '../../../../options/listen-address.js'
import type { Options } from '../../../../options/registry.js'
import type { KidProcess } from '../../../../parent/kids/kid-process.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../../parent/kids/spawn/kid-spec.js'
import type { Handover, ParentFeature, PortGuard } from '../../../../parent/loop/features.js'
import type { ParentView } from '../../../../parent/loop/parent-view.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { slowStartMs } from '../../../../parent/server/startup-exits.js'
import { isStopping } from '../../../../parent/server/states.js'
import { describeMissingPorts, formatPorts, type Port } from '../../../../protocol/kid-settings.js'
import { portWaitMsDuringReload } from './app-listeners.js'

const pollIntervalMs = 50

export class RequiredPorts implements ParentFeature, PortGuard {
  readonly #server: ServerView
  /** With the option `listen`, only the kid knows which listeners its app has claimed. */
  readonly #readClaimsByKid = new Map<KidNumber, () => readonly ListenerNumber[]>()
  /** The ports of the release that the last reload or upgrade was to replace. */
  #oldPorts: readonly Port[] = []
  /** Stays set after a failure, so that a second attempt cannot succeed without them either. */
  #isRequired = false
  #isOldParentServing = false
  /** The new kid that is not up without them. Its successors may open other ports. */
  #firstKid: KidNumber | undefined

  constructor(server: ServerView) {
    this.#server = server
  }

  async open(handover: Handover | undefined): Promise<void> {
    this.#oldPorts = handover?.oldKids.ports ?? []
    this.#isOldParentServing = handover?.oldKids.areServing === true
    this.#isRequired = checksPorts(this.#server.options)
  }

  beforeChange(isForced: boolean, options?: Options): readonly Port[] {
    const [first = [], ...others] = this.#upKids.map((kid) => this.#portsOf(kid))
    const common = first.filter((port) => others.every((ports) => ports.includes(port)))
    this.#oldPorts = [...new Set([...common, ...(this.#isRequired ? this.#missing : [])])]
    // Only a new parent knows the options of an upgrade.
    this.#isRequired = !isForced && (options === undefined || checksPorts(options))
    this.#firstKid = undefined
    return this.#isRequired ? this.#awaitedPorts : []
  }

  createKidResource(spec: KidSpec, process: KidProcess): KidResource | undefined {
    const { options, identifiers } = spec
    const { number, generation, workerOf } = identifiers
    if (options.serves.kind !== 'app' || workerOf !== undefined) return undefined
    if (this.#mayWait(generation)) this.#firstKid ??= number
    const settings = () => (number === this.#firstKid ? { requiredPorts: this.#awaitedPorts } : {})
    if (options.listen.length === 0 || this.#parent.listeners.length === 0) return { settings }
    let claims: readonly ListenerNumber[] = []
    this.#readClaimsByKid.set(number, () => {
      // The status `idle` may have overtaken the claims.
      process.notifications?.readPending()
      return claims
    })
    return {
      settings,
      notificationHandlers: {
        listenersClaimed({ listeners }) {
          claims = listeners
        },
      },
    }
  }

  /** What the unit of this primary must open before it is up. */
  forUnit(primary: KidNumber): RequiredPort[] {
    const ports = this.#parent.listeners.map(({ address }) => portOf(address))
    return (primary === this.#firstKid ? this.#awaitedPorts : []).map((port) => ({
      port,
      listeners: [...ports.keys()].filter((number) => ports[number] === port),
    }))
  }

  onKidExit(kid: KidNumber): void {
    this.#readClaimsByKid.delete(kid)
    if (kid === this.#firstKid) this.#firstKid = undefined
  }

  onTick(): void {
    const { parent } = this.#server
    if (!this.#isRequired || !parent?.state.pool.hasEverBeenUp || parent.state.isUpgrading) return
    if (parent.state.rollout === undefined) this.#isRequired = this.#missing.length > 0
    else if (this.#firstKid !== undefined && this.#upKids.length === 0)
      parent.sendCommand('proceed', this.#firstKid)
  }

  describeWaitOf(number: KidNumber): string | undefined {
    const kid = number === this.#firstKid ? this.#parent.state.kids.get(number) : undefined
    const ports = kid === undefined ? [] : this.#portsOf(kid)
    const missing = this.#missingFrom(ports)
    return ports.length > 0 && missing.length > 0 ? describeMissingPorts(missing) : undefined
  }

  waitForPorts(givesUp: (waitedMs: number) => boolean): Promise<void> | undefined {
    return this.#isRequired && this.#missing.length > 0 ? this.#pollPorts(givesUp) : undefined
  }

  async waitBeforeTakeover(): Promise<void> {
    const server = this.#server
    const wait = this.waitForPorts(() => isStopping(server.state))
    if (wait === undefined) return
    // The old parent needs its sockets again if this fails.
    this.#parent.dispatch({ type: 'upgrading', on: true })
    await wait.catch((error: KidError) => isStopping(server.state) || server.stopWithError(error))
    this.#parent.dispatch({ type: 'upgrading', on: false })
  }

  /** For the command: the missing ports that the reload has not required. */
  get warnings(): string[] {
    const open = this.#openPorts
    const missing = this.#knownPorts.filter((port) => !open.includes(port))
    return missing.length === 0
      ? []
      : [`the new release has not opened ${formatPorts(missing)} so far`]
  }

  /** No clock of ours ends this wait: a script would roll back in the middle of a migration. */
  async #pollPorts(givesUp: (waitedMs: number) => boolean): Promise<void> {
    const { log, reporter } = this.#server
    const { readyTimeout, timeScale } = this.#parent.state.settings
    const startedAt = performance.now()
    let hasWarned = false
    while (this.#missing.length > 0) {
      const problem = `the new release runs, but ${describeMissingPorts(this.#missing)}`
      const waitedMs = performance.now() - startedAt
      if (!hasWarned && waitedMs > slowStartMs * timeScale) {
        hasWarned = true
        const message = `still waiting: ${problem}`
        log.warn({ event: 'kid.start_slow' }, message)
        reporter.emit('slowStart', { kid: undefined, message })
      }
      if (waitedMs > readyTimeout || givesUp(waitedMs)) throw new KidError(problem)
      await sleep(pollIntervalMs)
    }
  }

  /** Whether old kids serve while a kid of this generation starts, and go once it is up. */
  #mayWait(generation: number): boolean {
    const { state } = this.#parent
    const { rollout, pool } = state
    if (!this.#isRequired) return false
    if (!pool.hasEverBeenUp) return this.#isOldParentServing
    // A long canary replaces no kid. It is never instance 0, which alone may open a port.
    if (rollout?.generation !== generation || rollout.canary?.durationMs) return false
    return rollout.settings.reloadStep !== 0 && portWaitMsDuringReload(state) !== undefined
  }

  /** Whether the app got this port for `listen(0)`. A listener's name is the requested address. */
  #isRandom(port: Port): boolean {
    const { options, listeners } = this.#parent
    const address = listeners.find((each) => portOf(each.address) === port)?.address
    return options.listen.length === 0 && address?.kind === 'tcp' && /:0(\?|$)/.test(address.name)
  }

  get #parent(): ParentView {
    return this.#server.parent as ParentView
  }

  get #upKids(): KidView[] {
    const { parent } = this.#server
    return parent === undefined ? [] : listUpKids(parent.state)
  }

  /** The old ports, but for those that an upgrade has removed from the option `listen`. */
  get #knownPorts(): Port[] {
    const known = this.#server.parent?.listeners.map(({ address }) => portOf(address))
    return this.#oldPorts.filter((port) => known?.includes(port))
  }

  /** Only a kid's first listen() gets the shared random port, so waiting for it cannot help. */
  get #awaitedPorts(): Port[] {
    return this.#knownPorts.filter((port) => !this.#isRandom(port))
  }

  get #openPorts(): Port[] {
    return this.#upKids.flatMap((kid) => this.#portsOf(kid))
  }

  get #missing(): Port[] {
    return this.#missingFrom(this.#openPorts)
  }

  #missingFrom(open: readonly Port[]): Port[] {
    return this.#awaitedPorts.filter((port) => !open.includes(port))
  }

  /** The ports of a kid and its workers. */
  #portsOf(kid: KidView): Port[] {
    const { state, listeners } = this.#parent
    const claims = this.#readClaimsByKid.get(kid.number)?.() ?? []
    return [kid, ...workersOf(state, kid)]
      .flatMap(({ servedListeners }) => [...(servedListeners ?? claims)])
      .flatMap((number) => listeners[number]?.address ?? [])
      .map(portOf)
  }
}

function checksPorts({ reloadCheck, serves }: Options): boolean {
  return reloadCheck === 'on' && serves.kind === 'app'
}

function portOf(address: SocketAddress): Port {
  return address.kind === 'tcp' ? address.port : address.path
}
