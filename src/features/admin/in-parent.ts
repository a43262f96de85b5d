/**
 * Monitors and administers a running server: `preforkd ctl`, the status page, metrics. Collects
 * their data while the server runs.
 */

import { formatListenAddress, type ListenAddress } from '../../options/listen-address.js'
import type { KeyedListener, ParentFeature } from '../../parent/loop/features.js'
import { withErrorLogging } from '../../parent/reporting/error-logging.js'
import type { ServerView } from '../../parent/server/server-view.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { openListeners } from '../../system/sockets/open-listeners.js'
import { type Acceptor, type AdminClient, createAcceptor } from './acceptor.js'
import {
  adminBacklog,
  controlAddress,
  openDefaultSockets,
  reopenWhenDeleted,
} from './control-socket.js'
import type { AdminHttpServer } from './http-server.js'
import type { AdminInputs } from './inputs.js'
import { agentCheckReply } from './report/agent.js'
import { weightUpdateIntervalMs } from './report/balancer-weight.js'
import { StatusCollector } from './report/collector.js'
import { ReportCache } from './report/report.js'

const sampleIntervalMs = 1_000
/** How long clients may take to read their last responses after the server has stopped. */
const closeTimeoutMs = 500

export interface AdminInterface extends ParentFeature {
  readonly collector: StatusCollector
  /** The listeners that the new parent inherits in an upgrade. */
  readonly handoverListeners: readonly KeyedListener[]
  /** Stops accepting on them, because the new parent is up. */
  stopAcceptingForHandover(): void
  onUpgradeStarted(): void
  onUpgradeFailed(reason: string): void
}

/** Undefined if all of its addresses are off. */
export function createAdminInterface(
  server: ServerView,
  inputs: AdminInputs,
): AdminInterface | undefined {
  const { control, status, agent } = server.options
  if (!(control ?? status ?? agent)) return undefined
  const collector = new StatusCollector(server, inputs)
  const acceptors: Acceptor[] = []
  /** Listeners with a fixed address, which an upgrade hands over to the new parent. */
  const leftListeners: (KeyedListener & { readonly acceptor: Acceptor })[] = []
  let sampleTimer: NodeJS.Timeout | undefined
  let weightTimer: NodeJS.Timeout | undefined
  /** Undefined if neither `control` nor `status` is set. */
  let httpServer: AdminHttpServer | undefined
  let reports: ReportCache | undefined
  let isNewParent = false

  const recordUpgrade: StatusCollector['recordUpgrade'] = (state, reason) => {
    collector.recordUpgrade(state, reason)
    reports?.invalidate()
  }

  const createAgentReply = withErrorLogging(server.log, 'an agent check', () =>
    agentCheckReply(collector),
  )
  const updateWeight = withErrorLogging(server.log, 'updating the weight', () =>
    collector.updateWeight(),
  )
  const takeSample = withErrorLogging(server.log, 'sampling the status', () =>
    collector.takeSample(),
  )

  /** The routes are loaded only if there is an address for them. */
  const createHttpServer = async () => {
    const [{ AdminHttpServer }, { createReadRoutes }, { createControlRoutes }] = await Promise.all([
      import('./http-server.js'),
      import('./read-routes.js'),
      import('./control-routes.js'),
    ])
    reports = new ReportCache(collector)
    const routes = {
      GET: createReadRoutes(collector, reports),
      POST: createControlRoutes(server, inputs, collector.drainCuts, () => reports?.invalidate()),
    }
    return new AdminHttpServer(server, routes)
  }

  /** Starts accepting clients on an address of the `control`, `status` or `agent` option. */
  const startAccepting = (
    option: 'control' | 'status' | 'agent',
    address: ListenAddress,
    listener: Listener,
  ) => {
    const onClient = (client: AdminClient) => {
      // HAProxy's agent-check only connects and reads; it sends no request.
      if (option === 'agent') client.socket.resume().end(createAgentReply() ?? '')
      else httpServer?.serveClient(client, option === 'status' ? address : undefined)
    }
    const acceptor = createAcceptor(
      listener,
      option === 'control',
      onClient,
      collector.adminClientCounts,
    )
    acceptors.push(acceptor)
    return acceptor
  }

  return {
    collector,
    handoverListeners: leftListeners,
    async open(handover) {
      isNewParent = handover !== undefined
      /** Opens an address, or claims its listeners from the old parent. */
      const openListener = async (
        option: Parameters<typeof startAccepting>[0],
        address: ListenAddress,
      ) => {
        const key = `${option} ${formatListenAddress(address)}`
        const inheritedListeners = handover?.claimListeners(key) ?? []
        const listeners =
          inheritedListeners.length > 0
            ? inheritedListeners
            : await openListeners([address], adminBacklog)
        for (const listener of listeners) {
          const acceptor = startAccepting(option, address, listener)
          // The old parent answers until the handover, because it can still cancel the upgrade.
          if (inheritedListeners.length > 0) acceptor.pause()
          leftListeners.push({
            key,
            acceptor,
            get listener() {
              return acceptor.listener
            },
          })
          if (option === 'control') reopenWhenDeleted(acceptor, control as string, server.log)
          else
            server.log.info(
              { event: 'admin.listening' },
              `${option} at ${formatListenAddress(listener.address)}`,
            )
        }
      }

      try {
        // Load it now, because a deploy may remove these files while the server runs.
        if (control !== undefined || status !== undefined) httpServer = await createHttpServer()
        if (control === 'on') {
          const accept = (listener: Listener) =>
            startAccepting('control', listener.address, listener)
          await openDefaultSockets('server', accept, server.log)
        } else if (control !== undefined) await openListener('control', controlAddress(control))
        if (status !== undefined) await openListener('status', status)
        if (agent !== undefined) {
          await openListener('agent', agent)
          weightTimer = setInterval(updateWeight, weightUpdateIntervalMs).unref()
        }
      } catch (error) {
        for (const acceptor of acceptors) acceptor.close()
        throw error
      }
      sampleTimer = setInterval(() => {
        for (const acceptor of acceptors) acceptor.dropStalledClients()
        takeSample()
      }, sampleIntervalMs).unref()
    },
    createKidResource: ({ identifiers }) => collector.drainCuts.createKidResource(identifiers),
    onKidExit: (kid, exit, ending) => collector.recordExit(kid, exit, ending),
    onReady() {
      if (isNewParent) recordUpgrade('completed')
      for (const { acceptor } of leftListeners) acceptor.resume()
    },
    onUpgradeStarted: () => recordUpgrade('running'),
    onUpgradeFailed: (reason) => recordUpgrade('failed', reason),
    stopAcceptingForHandover() {
      recordUpgrade('handedOver')
      // Otherwise a browser or a scraper would stay with this parent for as long as it drains.
      httpServer?.end()
      for (const { acceptor } of leftListeners) {
        acceptor.handOver()
        acceptor.closeIdleClients()
      }
    },
    async close() {
      clearInterval(sampleTimer)
      clearInterval(weightTimer)
      httpServer?.end()
      collector.eventFeed.close()
      for (const acceptor of acceptors) acceptor.close()
      await Promise.all(acceptors.map((acceptor) => acceptor.drain(closeTimeoutMs)))
    },
  }
}
