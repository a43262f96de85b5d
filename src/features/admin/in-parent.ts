/** Shows and steers a running server: `preforkd ctl`, the status page, metrics. Collects what these need while the server runs. */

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

/** How often, in milliseconds, a sample is taken. */
const sampleEvery = 1_000
/** How long, in milliseconds, clients may take to read their last answers when the server has stopped. */
const lastAnswers = 500
/** How many clients may wait at an address. */
const backlog = 512

attachToServers((server) => {
  const { control, status, agent } = server.options
  if (!(control ?? status ?? agent)) return undefined
  const collected = new Collected(server)
  const doors: Door[] = []
  /** Listeners that have one address for all parents of a server. */
  const left: (KeyedListener & { readonly door: Door })[] = []
  let everySecond: NodeJS.Timeout | undefined
  let looking: NodeJS.Timeout | undefined
  /** Undefined if nobody can ask. */
  let desk: Desk | undefined

  /** Node's HTTP server takes memory and time. So it is loaded only if somebody can ask. */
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

  /** Lets clients in at an address of this option. */
  const letIn = (what: 'control' | 'status' | 'agent', address: ListenAddress, at: Listener) => {
    const enter = (client: Client) => {
      // A balancer asks without saying anything.
      if (what === 'agent') client.socket.resume().end(agentLine(collected))
      else desk?.serve(client, what === 'status' ? address : undefined)
    }
    const door = openDoor(at, what === 'control', enter, collected.clients)
    doors.push(door)
    return door
  }

  /** Opens the control socket in the usual place. If that is impossible, the server does without. */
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
      /** Opens an address, or takes it from the parent before. */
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
        // Loaded now, or never: a deploy may remove these files while the server runs.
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
      // A kid that is told to leave while it starts exits with 0, too.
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
