/**
 * Warns about apps that are slow to call `listen()`, and lists the ports that they have opened
 * in other ways.
 */

import { performance } from 'node:perf_hooks'
import type { KidNumber } from '../../../../core/id-types.js'
import type { KidView } from '../../../../core/state-view.js'
import { hasClients } from '../../../../options/listen-address.js'
import type { Options } from '../../../../options/registry.js'
import type { ParentFeature, PortGuard } from '../../../../parent/loop/features.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import {
  describePendingStartupStep,
  listenOffHint,
  slowStartMs,
} from '../../../../parent/server/startup-exits.js'
import { openFilesOf } from '../../../../system/processes/proc.js'
import {
  readTcpListeners,
  readUdpPorts,
  type TcpListener,
} from '../../../../system/sockets/tcp-listeners.js'

/** The advice gets a line of its own only this late, because a CMS may take half a minute. */
export const listenAdviceDelayMs = 60_000

/** Does nothing unless the server runs an app. */
export function warnAboutSlowStarts(
  server: ServerView,
  describePortWait: PortGuard['describeWaitOf'],
): ParentFeature {
  const warnedKids = new Set<KidNumber>()
  const advisedKids = new Set<KidNumber>()
  return {
    onTick() {
      const { parent } = server
      if (parent === undefined) return
      const { timeScale } = parent.state.settings
      for (const kid of parent.state.kids.values()) {
        const { number, stage, since, workerOf, readySlots, unit, generation } = kid
        const waitedMs = (performance.now() - since) / timeScale
        if (stage !== 'pending' || waitedMs < slowStartMs) continue
        // A kid that is ready only waits for the rest of its generation.
        const isReady = readySlots > 0 && unit?.hasStarted !== false
        if (isReady || workerOf !== undefined || advisedKids.has(number)) continue
        const options = parent.optionsOfGeneration(generation)
        if (options.serves.kind !== 'app' || options.inspectBrk !== undefined) continue
        if (!warnedKids.has(number))
          warnAboutSlowKid(server, kid, options, describePortWait(number))
        warnedKids.add(number)
        if (waitedMs < listenAdviceDelayMs) continue
        advisedKids.add(number)
        if (mayNeverListen(server, options)) adviseListenOff(server, number)
      }
    },
    onKidExit(kid) {
      warnedKids.delete(kid)
      advisedKids.delete(kid)
    },
  }
}

function warnAboutSlowKid(
  server: ServerView,
  { number: kid, unit, servedListeners }: KidView,
  options: Options,
  portWait: string | undefined,
): void {
  const { parent, log, reporter } = server
  const pid = parent?.pidOf(kid)
  const unsharedPorts = pid === undefined ? [] : unsharedPortsOf(pid)
  const portsNote =
    unsharedPorts.length === 0
      ? ''
      : `; it has opened ${unsharedPorts.join(', ')} by native code or in a thread, or as a net.BoundSocket, where no other kid can serve`
  const hasListened = servedListeners !== undefined && servedListeners.size > 0
  const awaitsOnlyListen = hasClients(options) && options.waitReady === 'off'
  const reason =
    unit !== undefined
      ? 'the workers that it has forked do not all listen'
      : awaitsOnlyListen
        ? `its app has not called listen()${portsNote}`
        : `its app ${describePendingStartupStep(options, hasListened)}`
  const hint = mayNeverListen(server, options) ? `; ${listenOffHint}` : ''
  const readyHint =
    options.waitReady === 'on' &&
    hasClients(options) &&
    (hasListened || servedListeners === undefined)
      ? '; with waitReady, an app cannot request its own pages before it is ready'
      : ''
  const explanation = portWait
    ? `its app ${portWait}`
    : `${reason}: waiting for the app to start${readyHint}${hint}`
  const message = `kid ${kid} is not up yet, because ${explanation}`
  log.warn({ event: 'kid.start_slow', kid }, message)
  reporter.emit('slowStart', { kid, message })
}

function adviseListenOff(server: ServerView, kid: KidNumber): void {
  const message = `still waiting for kid ${kid} to listen: ${listenOffHint}`
  server.log.warn({ event: 'kid.not_listening', kid }, message)
  server.reporter.emit('slowStart', { kid, message })
}

/** Whether no kid has listened yet. In an upgrade, only the app's listeners show that one has. */
function mayNeverListen(server: ServerView, options: Options): boolean {
  const { parent, activatedListenerCount } = server
  if (parent === undefined || !hasClients(options) || parent.state.pool.hasEverBeenUp) return false
  const hasProgramListeners =
    server.options.listen.length === 0 && parent.listeners.length > activatedListenerCount
  const isListening = [...parent.state.kids.values()].some((kid) => kid.servedListeners?.size)
  return !hasProgramListeners && !isListening
}

/**
 * The ports that a kid opened without the parent: from native code, in a worker thread, or for UDP.
 * Sockets that the parent also holds are inherited, and so excluded. Linux only.
 */
function unsharedPortsOf(pid: number): string[] {
  const parentFiles = new Set(openFilesOf(process.pid).map(([, file]) => file))
  const kidFiles = new Set(openFilesOf(pid).map(([, file]) => file))
  const unsharedAddresses = (sockets: readonly TcpListener[]) =>
    sockets
      .map(({ inode, address }) => ({ file: `socket:[${inode}]`, address }))
      .filter(({ file }) => kidFiles.has(file) && !parentFiles.has(file))
      .map(({ address }) => address)
  return [
    ...unsharedAddresses(readTcpListeners(pid)),
    ...unsharedAddresses(readUdpPorts(pid)).map((address) => `${address} (UDP)`),
  ]
}
