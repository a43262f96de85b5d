/** Kids with sticky sessions inside the test process. Their table and their sockets are real. */

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Test } from 'tap'
import { SessionRouter } from '../../../../../src/features/serving/sticky/kid/router.js'
import { SessionRegistry } from '../../../../../src/features/serving/sticky/kid/sessions.js'
import { SharedFiles } from '../../../../../src/features/serving/sticky/parent/shared-files.js'
import {
  type RelaySettings,
  relayDirectory,
} from '../../../../../src/features/serving/sticky/relay-paths.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import { slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import type { KidResource } from '../../../../../src/parent/kids/spawn/kid-resource.js'
import { openSocketPair } from '../../../../../src/system/descriptors.js'
import { pollUntil } from '../../../../support/harness/fake-clock.js'
import { openPeer, openSocket } from '../../socket-pair.js'

export const listener = { address: 'web' }

export function relaySettingsOf(part: KidResource | undefined): RelaySettings {
  return part?.settings?.((fd) => fd).relay as RelaySettings
}

/**
 * Responds with its kid's number. `X-Session` makes it create that session, and `X-Events` makes it
 * start an event stream. It never responds to `X-Hold`.
 */
function serveApp(kid: number, { headers, url }: IncomingMessage, response: ServerResponse): void {
  const id = headers['x-session']
  if (id) response.setHeader('Mcp-Session-Id', id).setHeader('Set-Cookie', `id=${id}`)
  if (headers['x-events']) response.setHeader('Content-Type', 'text/event-stream')
  if (headers['x-events']) response.write(`event: endpoint\ndata: /?sessionId=${id}\n\n<${kid}>`)
  else if (headers['x-hold']) return
  else response.end(url?.includes('EIO') && id ? `0{"sid":"${id}"}<${kid}>` : `<${kid}>`)
}

export type TestKid = ReturnType<ReturnType<typeof createKids>>

/** Returns a function that starts a kid of a new server. */
export function createKids(t: Test) {
  const files = new SharedFiles()
  const allSessions: SessionRegistry[] = []
  t.teardown(() => {
    for (const sessions of allSessions) sessions.tunnels?.close()
    files.close()
  })
  return (number: number, { group = 0, settings = {} } = {}) => {
    const part = files.createKidResource(number, group)
    const relay = relaySettingsOf(part)
    /** What the kid has reported. `streams` has `releasesSlot` for each marked stream. */
    const seen = {
      statuses: [] as unknown[],
      warnings: [] as string[],
      streams: [] as boolean[],
      requests: [] as IncomingMessage[],
      tunnels: [] as Socket[],
    }
    const connections = new Map<Socket, object>()
    const accept = (fd: number, isAdopted: boolean) => {
      const socket = openSocket(t, fd)
      const servedConnection = { destroy: () => socket.destroy() }
      const slot = {
        isAdopted,
        isOpen: true,
        runningWork: 0,
        waitingWork: [],
        queued: 0,
        servedConnection,
      }
      kid.connections.openConnections.add(slot)
      connections.set(socket, { listener, [slotKey]: slot })
      socket.on('close', () => kid.connections.openConnections.delete(slot))
      server.emit('connection', socket)
      return socket
    }
    const kid = {
      startupInfo: {
        number,
        isUnbounded: false,
        listeners: [undefined, listener, { address: 'tcp' }],
        settings: { sticky: 'auto', maxKids: 4, relay, ...part?.fds, ...settings },
      },
      isUp: true,
      isInClusterUnit: false,
      drain: {
        hasStarted: false,
        isStopping: false,
        deadlines: { signal: Infinity },
        isFinished: () => false,
      },
      handle: {
        log: { info() {}, warn: (_: object, message: string) => seen.warnings.push(message) },
      },
      service: { httpKindOfListener: (at: object) => (at === listener ? 'plain' : undefined) },
      sendStatus: (status: unknown) => seen.statuses.push(status),
      loop: { deferStarts: (requestSlot: () => void) => requestSlot() },
      connections: {
        openConnections: new Set<object>(),
        parking: {
          listeners: new Set<() => void>(),
          onDrainPoll(listener: () => void) {
            this.listeners.add(listener)
          },
        },
        sessionStreamOf: (_: object): string | undefined => undefined,
        adopt(fd: number, _: object, prepare: (socket: Socket) => void) {
          const socket = accept(fd, true)
          prepare(socket)
          seen.tunnels.push(socket)
        },
      },
    }
    const sessions = new SessionRegistry(kid as unknown as KidProcess)
    allSessions.push(sessions)
    const router = new SessionRouter(kid as unknown as KidProcess, sessions)
    const sourceOf = ({ socket }: IncomingMessage) => ({
      socket,
      kid: connections.get(socket) as never,
      markStream: (releasesSlot: boolean) => void seen.streams.push(releasesSlot),
    })
    const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      const serveHere = () => {
        seen.requests.push(request)
        serveApp(number, request, response)
      }
      const relay = router.routeRequest(request, response, sourceOf(request))
      if (relay === undefined) serveHere()
      else relay(serveHere)
    }).on('upgrade', (request, socket, head) => {
      const serveHere = () => void socket.write(`HTTP/1.1 101 OK\r\n\r\n<${number}>`)
      const relay = router.routeUpgrade(request, head, sourceOf(request))
      if (relay === undefined) serveHere()
      else relay(serveHere)
    })
    /** Connects a client, which sends a request. */
    const send = (line: string, ...headers: string[]) => {
      const [ours, theirs] = openSocketPair()
      accept(ours, false)
      const client = openPeer(t, theirs)
      client.write([`${line} HTTP/1.1`, 'Host: a', ...headers, '', ''].join('\r\n'))
      return client
    }
    return {
      kid,
      part,
      sessions,
      seen,
      send,
      directory: relayDirectory(relay.tempDirs[0] as string, relay.token),
      /** Sends a request, and returns the number of the kid that responds. */
      async ask(line: string, ...headers: string[]): Promise<number> {
        const client = send(line, ...headers)
        await pollUntil(() => /<\d+>/.test(client.text))
        client.destroy()
        return Number(/<(\d+)>/.exec(client.text)?.[1])
      },
      /** Starts the drain if need be, and polls once. */
      pollDrain() {
        kid.drain.hasStarted = true
        for (const listener of kid.connections.parking.listeners) listener()
      },
    }
  }
}
