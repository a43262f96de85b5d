/** Reports the work that an app does outside of its responses, such as mail and webhooks. */

import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import type { Pending } from '../../../../kid/lifecycle/cuts.js'
import type { AppWork, WorkScope } from '../../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { measureCpuUse } from '../../../../system/processes/busy-time.js'
import { formatHostPort } from '../../../../system/sockets/client-name.js'
import { type AwaitedConnection, findAwaitedConnections } from '../../system/awaited-responses.js'
import { ChildProcesses } from './child-processes.js'
import { isUnreferenced } from './refs.js'
import { OutboundRequests } from './requests.js'
import { OutboundSockets } from './sockets.js'
import { PendingTimers } from './timers.js'

/** The process counts as computing if its threads are busy for this share of the time. */
const minBusyShare = 0.2

/** Matches libuv requests for file I/O, DNS lookups and connects. */
const libuvRequestPattern = /^FSReq|^GetAddrInfo|^QueryReq|ConnectWrap$/

/** With `waitForWork: 'off'` nothing shows that a listener is done, so it gets all the time. */
export const untrackedWork: AppWork = {
  poll: (pause) =>
    pause().then(() => [{ description: 'whatever keeps the event loop alive', count: 1 }]),
}

export class PendingWork implements AppWork {
  /** The ports on which the program listens. More may be added later. */
  readonly #ports: ReadonlySet<number>
  readonly #timers = new PendingTimers()
  readonly #sockets = new OutboundSockets()
  readonly #children = new ChildProcesses()
  readonly #requests = new OutboundRequests()
  /** Outbound TCP connections that were already waiting at startup, such as subscriptions. */
  #subscriptionConnections: ReadonlySet<string> = new Set()
  #wasBusy = false

  /** Call it before the program runs. */
  constructor(kid: KidProcess, ports: ReadonlySet<number>) {
    this.#ports = ports
    kid.parts.signal.addEventListener('abort', () =>
      subscribe('http.server.response.finish', () => kid.drain.onResponse()),
    )
  }

  /** Whatever is pending when the kid comes up is background work. */
  onUp(): void {
    this.#subscriptionConnections = new Set(findAwaitedConnections().map(connectionKey))
    this.#sockets.markBackground()
    this.onFirstClient()
  }

  /**
   * Takes the snapshot again: by now more background loops have started and more startup timers
   * have fired.
   */
  onFirstClient(): void {
    this.#timers.markBackground()
    this.#children.markBackground()
    this.#requests.markBackground(this.#sockets.all)
  }

  async poll(pause: () => Promise<void>, scope: WorkScope): Promise<Pending[]> {
    const startedAt = performance.now()
    // Measure only the pause, because polling uses CPU time itself.
    const { busyShare, hasRunnableThread } = await measureCpuUse(pause)
    // One busy pause may be V8's compiler or collector, and so may a thread that waits for a CPU.
    const [wasBusy, isBusy] = [this.#wasBusy, busyShare > minBusyShare]
    this.#wasBusy = isBusy
    const requestCount = process
      .getActiveResourcesInfo()
      .filter((kind) => libuvRequestPattern.test(kind)).length
    const pending: Pending[] = [
      { description: 'file I/O, DNS lookups or new connections', count: requestCount },
      ...this.#awaitedPeers(startedAt, scope.includesBackground).map((peer) => ({
        description: `a response from ${peer}`,
        count: 1,
      })),
      ...this.#timers.pending(scope),
      ...this.#children.pending(scope),
    ].filter(({ count }) => count > 0)
    // Other work uses some CPU time too, so the threads are named only if nothing else explains it.
    if (pending.some(({ isTooLate }) => !isTooLate)) return pending
    if (isBusy || hasRunnableThread)
      pending.push({ description: 'a computation', count: 1, isUncertain: !(isBusy && wasBusy) })
    return pending
  }

  /** The event loop has read all data that arrived before `since`. */
  #awaitedPeers(since: number, includesBackground: boolean): string[] {
    const { all } = this.#sockets
    const unreferencedKeys = new Set(connectionsOf(all.filter(isUnreferenced)).map(connectionKey))
    const written = this.#sockets.awaited(includesBackground)
    const byTraffic = [
      ...findAwaitedConnections(since).filter((each) => !unreferencedKeys.has(connectionKey(each))),
      ...connectionsOf(written),
    ].filter(
      (each) => includesBackground || !this.#subscriptionConnections.has(connectionKey(each)),
    )
    // HTTP requests count even on unref'd sockets, because libraries such as fetch() unref them.
    const requested = this.#requests.awaited(all, includesBackground)
    // Ignore the inspector connection, which the parent opens to a blocked kid.
    const debuggerPort = Number(new URL(loadBuiltinModule('inspector').url() ?? 'ws://none').port)
    const connections = [...byTraffic, ...connectionsOf(requested)].filter(
      ({ localPort }) => !this.#ports.has(localPort) && localPort !== debuggerPort,
    )
    const peers = [...new Map(connections.map((each) => [connectionKey(each), each])).values()]
    const paths = [...new Set([...written, ...requested])].flatMap(
      (socket) => this.#sockets.pathOf(socket) ?? [],
    )
    return [
      ...peers.map(({ remoteHost, remotePort }) => formatHostPort(remoteHost, remotePort)),
      ...paths.map((path) => `unix:${path}`),
    ]
  }
}

/** Leaves out the sockets that are not connected over TCP. */
function connectionsOf(sockets: readonly Socket[]): AwaitedConnection[] {
  return sockets.flatMap(({ localPort, remoteAddress, remotePort }) =>
    localPort === undefined || remoteAddress === undefined || remotePort === undefined
      ? []
      : [{ localPort, remoteHost: remoteAddress, remotePort }],
  )
}

function connectionKey({ localPort, remoteHost, remotePort }: AwaitedConnection): string {
  return `${localPort} ${formatHostPort(remoteHost, remotePort)}`
}
