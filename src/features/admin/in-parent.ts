/**
 * Monitors and administers a running server: `preforkd ctl`, the status page, metrics. Collects
 * their data while the server runs.
 */

import { ListenError, reasonOf } from '../../errors.js'
import { formatListenAddress, type ListenAddress } from '../../options/listen-address.js'
import type { KeyedListener } from '../../parent/loop/attached.js'
import { attachToServers } from '../../parent/server/preforker.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/new-listener.js'
import { openListeners } from '../../system/sockets/open-listeners.js'
import { withPathLock } from '../../system/sockets/socket-file.js'
import type { Desk } from './desk.js'
import { type Client, type Door, openDoor } from './door.js'
import { controlSocket, makeControlDirectory, sweep } from './places.js'
import { agentLine } from './report/agent.js'
import { lookEvery } from './report/client-share.js'
import { Collected } from './report/collected.js'
import { Reports } from './report/report.js'

const sampleEvery = 1_000
/** How long clients may take to read their last responses after the server has stopped. */
const lastAnswers = 500
/** The listen backlog of each admin address. */
const backlog = 512

attachToServers((server) => {
  const { control, status, agent } = server.options
  if (!(control ?? status ?? agent)) return undefined
  const collected = new Collected(server)
  const doors: Door[] = []
  /** Listeners with a fixed address, which an upgrade hands over to the new parent. */
  const left: (KeyedListener & { readonly door: Door })[] = []
  let everySecond: NodeJS.Timeout | undefined
  let looking: NodeJS.Timeout | undefined
  /** Undefined if neither `control` nor `status` is set. */
  let desk: Desk | undefined

  /** Node's HTTP server costs memory and startup time, so it is loaded only if it is needed. */
  const makeDesk = async () => {
    const [{ Desk }, { showingResources }, { steeringResources }] = await Promise.all([
      import('./desk.js'),
      import('./resources.js'),
      import('./steering.js'),
    ])
    const reports = new Reports(collected)
    const resources = {
      GET: showingResources(collected, reports),
      POST: steeringResources(server, () => reports.forget()),
    }
    return new Desk(server, resources)
  }

  /** Starts accepting clients on an address of the `control`, `status` or `agent` option. */
  const letIn = (what: 'control' | 'status' | 'agent', address: ListenAddress, at: Listener) => {
    const enter = (client: Client) => {
      // HAProxy's agent-check only connects and reads; it sends no request.
      if (what === 'agent') client.socket.resume().end(agentLine(collected))
      else desk?.serve(client, what === 'status' ? address : undefined)
    }
    const door = openDoor(at, what === 'control', enter, collected.clients)
    doors.push(door)
    return door
  }

  /** Opens the control socket at its default path. If that fails, the server runs without one. */
  const openUsual = async () => {
    try {
      const directory = makeControlDirectory()
      const path = controlSocket(directory, process.pid)
      const address = controlAt(path)
      await withPathLock(path, () => sweep(directory))
      letIn('control', address, await openListener(address, backlog))
    } catch (error) {
      if (!(error instanceof ListenError)) throw error
      const why = reasonOf(error)
      server.log.info(`no control socket, so preforkd ctl does not find this server: ${why}`)
    }
  }

  return {
    left,
    async open(handover) {
      /** Opens an address, or claims its listeners from the old parent. */
      const open = async (what: Parameters<typeof letIn>[0], address: ListenAddress) => {
        const key = `${what} ${formatListenAddress(address)}`
        const inherited = handover?.claim(key) ?? []
        const listeners = inherited.length > 0 ? inherited : await openListeners([address], backlog)
        for (const listener of listeners) {
          left.push({ key, listener, door: letIn(what, address, listener) })
          if (what === 'control') continue
          server.log.info(`${what} at ${formatListenAddress(listener.address)}`)
        }
      }

      try {
        // Load it now, because a deploy may remove these files while the server runs.
        if (control !== undefined || status !== undefined) desk = await makeDesk()
        if (control === 'on') await openUsual()
        else if (control !== undefined) await open('control', controlAt(control))
        if (status !== undefined) await open('status', status)
        if (agent !== undefined) {
          await open('agent', agent)
          looking = setInterval(() => collected.lookAtShare(), lookEvery).unref()
        }
      } catch (error) {
        for (const door of doors) door.close()
        throw error
      }
      everySecond = setInterval(() => {
        for (const door of doors) door.tidy()
        collected.look()
      }, sampleEvery).unref()
    },
    ended(kid, end) {
      const { state, actions } = server.parent ?? {}
      const { slots = 0, stage } = state?.kids.get(kid) ?? {}
      // A kid that is told to drain while it starts also exits with 0.
      const mayExit = slots > 0 || stage === 'leaving'
      collected.crashes.note(kid, end, mayExit, actions?.processOf(kid)?.output)
    },
    handOver() {
      for (const { door } of left) door.handOver()
    },
    async close() {
      clearInterval(everySecond)
      clearInterval(looking)
      desk?.end()
      collected.feed.close()
      for (const door of doors) door.close()
      await Promise.all(doors.map((door) => door.empty(lastAnswers)))
    },
  }
})

function controlAt(path: string): ListenAddress {
  return { kind: 'unix', name: 'control', path, mode: 0o600 }
}
