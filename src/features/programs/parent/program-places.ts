/** Opens a listener for all kids when a program calls `listen()`. One instance per server. */

import type { Kid } from '../../../core/kids/kid-record.js'
import { minPortWaitMs, portWaitMs } from '../../../core/listeners/program-places.js'
import type { KidNumber, ListenerNumber } from '../../../core/numbers.js'
import { hasClosedAll, listenerOf, type State } from '../../../core/scoreboard.js'
import { isWorker, workersOf } from '../../../core/units/members.js'
import type { ListenError } from '../../../errors.js'
import {
  formatListenAddress,
  type ListenAddress,
  parseListenAddress,
  type SocketAddress,
  type TcpAddress,
} from '../../../options/listen-address.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import type { OpenPipe } from '../../../parent/kids/spawn/pipes.js'
import { firstListener } from '../../../parent/kids/spawn/server-command.js'
import type { KidNumbers } from '../../../parent/kids/spawn/wanted-kid.js'
import type { Parent } from '../../../parent/loop/parent.js'
import { identityOf } from '../../../system/processes/identity.js'
import { readOrEmpty } from '../../../system/processes/proc.js'
import {
  type Listener,
  reopenListener,
  reopenOnNewPort,
} from '../../../system/sockets/listeners.js'
import { openListener } from '../../../system/sockets/new-listener.js'
import { openListeners } from '../../../system/sockets/open-listeners.js'
import { linkBack, withLink } from '../../../system/sockets/socket-file.js'
import { maxSharedListeners, UnboundSockets } from '../../../system/sockets/unbound.js'
import type { PlaceAnswer, PlaceQuestion } from '../places.js'
import { KeptAddresses } from './kept-addresses.js'
import { pipesForPlaces } from './place-pipes.js'

export class ProgramPlaces {
  readonly sockets = new UnboundSockets()
  readonly keptAddresses = new KeptAddresses()
  /** The error of the last request, if it failed. Most programs exit after that. */
  refused: ListenError | undefined
  readonly #parent: Parent
  readonly #handed: number
  readonly #isTrial: boolean
  /** For each listener, the id of the inherited unbound socket that it was made from. */
  readonly #spares = new Map<ListenerNumber, number>()
  /** Which kid has opened each listener of `listen(0)`. */
  readonly #openers = new Map<ListenerNumber, KidNumber>()
  /** Serializes requests, because two kids may ask for the same address at once. */
  #last: Promise<unknown> = Promise.resolve()

  /**
   * The first `activatedCount` listeners come from socket activation. In a trial run (`isTrial`),
   * an address that another server holds is replaced with a free one.
   */
  constructor(parent: Parent, handed: number, isTrial: boolean) {
    this.#parent = parent
    this.#handed = handed
    this.#isTrial = isTrial
  }

  /** The pipes, spare sockets and settings for a kid that is about to be spawned. */
  forKid({ number: kid, workerOf }: KidNumbers, open: OpenPipe): KidPart {
    const { kidFds, ...pipes } = pipesForPlaces(
      open,
      (question) => this.#ask(kid, question),
      (detail) => this.#parent.tell({ type: 'broke', kid, detail }),
    )
    // A worker gets the sockets of its primary, and its unit waits for the usual ports.
    const free = workerOf === undefined ? this.sockets.free : []
    const usual = workerOf === undefined ? this.#usual() : []
    const { state } = this.#parent
    const waits = usual.map((number) => portWaitMs(listenerOf(state, number)))
    return {
      ...pipes,
      spareFds: [...kidFds, ...free.map(({ fd }) => fd)],
      settings: (inKid) => ({
        portWaitMs: portWaitInReload(state, Math.max(0, ...waits)),
        places: {
          pipes: [inKid(kidFds[0]), inKid(kidFds[1])],
          spares: Object.fromEntries(free.map(({ id, fd }) => [id, inKid(fd)])),
          usual,
          handed: this.#handed,
          knowsFree: true,
        },
      }),
    }
  }

  /** Queues a request behind earlier ones. Never rejects. */
  #ask(kid: KidNumber, question: PlaceQuestion): Promise<PlaceAnswer> {
    const answer = this.#last.then(() => this.#answer(kid, question))
    this.#last = answer
    return answer
  }

  /** The listeners that every running kid serves, and that a new kid will probably claim too. */
  #usual(): ListenerNumber[] {
    const { state } = this.#parent
    const up = [...state.kids.values()].filter((kid) => kid.stage === 'up' && !isWorker(kid))
    if (up.length === 0) return []
    const serves = (kid: Kid, number: ListenerNumber) =>
      [kid, ...workersOf(state, kid)].some(({ listensAt }) => listensAt?.has(number))
    return this.#listeners((_, number) => up.every((kid) => serves(kid, number)))
  }

  /**
   * The numbers of the matching listeners. With `isOpen` false, searches those that programs have
   * closed.
   */
  #listeners(
    isSo: (address: SocketAddress, number: ListenerNumber) => boolean | undefined,
    isOpen = true,
  ): ListenerNumber[] {
    const { state, listeners } = this.#parent
    return [...listeners.entries()]
      .filter(([number, { address }]) => {
        return state.listeners[number]?.open === isOpen && isSo(address, number)
      })
      .map(([number]) => number)
  }

  async #answer(kid: KidNumber, question: PlaceQuestion): Promise<PlaceAnswer> {
    const { state } = this.#parent
    if ('listener' in question) {
      const { type, listener } = question
      // The number is untrusted. A kid may free only a listener that its program has claimed.
      const { listensAt, stage } = state.kids.get(kid) ?? {}
      // The program has looked for a free port, as get-port does. Now that port must be free.
      const wasProbe = stage === 'pending' && this.#openers.get(listener) === kid
      const atOnce = (type === 'free' || wasProbe) && listensAt?.has(listener) === true
      if (listener < state.listeners.length) this.#close(kid, listener, atOnce)
      return { type: 'alone' }
    }
    this.refused = undefined
    // The server is stopping and the kid will follow. Until then its program gets no listeners.
    if (hasClosedAll(state)) return this.#at([])
    const answer = await this.#find(kid, question)
    // The kid may have died meanwhile.
    if (answer.type !== 'at' || !state.kids.has(kid)) return answer
    for (const { listener } of answer.places) this.#parent.serves(kid, listener, true)
    return answer
  }

  #close(kid: KidNumber, listener: ListenerNumber, atOnce: boolean): void {
    this.keptAddresses.onClose(kid, listener)
    if (!this.#parent.state.kids.has(kid)) return
    this.#parent.tell({ type: 'listens', kid, listener, on: false, atOnce })
  }

  /** Opens an address, or returns the listener that already has its port. */
  async #openTcp(kid: KidNumber, address: TcpAddress): Promise<PlaceAnswer> {
    const { state } = this.#parent
    const place = formatListenAddress(address)
    const [open] = this.#listeners((its) => formatListenAddress(its) === place)
    for (const listener of open === undefined ? this.#listeners(hasPort(address)) : []) {
      const { closedBy } = listenerOf(state, listener)
      // A running program is moving its server to another address. One that is still starting is
      // only probing.
      const moves = closedBy?.kid === kid && state.kids.get(kid)?.stage === 'up'
      if (moves) this.#close(kid, listener, true)
    }
    const answer = open === undefined ? await this.#open(address) : this.#at([open])
    for (const { listener } of answer.type === 'at' ? answer.places : []) {
      const isOnPort = this.#listeners(hasPort(address)).includes(listener)
      if (isOnPort) this.keptAddresses.onListen(kid, listener, place)
    }
    return answer
  }

  /**
   * The first `listen(0)` of each kid shares one listener, which never is one with a fixed port. A
   * listener's name is the address that was asked for, and survives an upgrade.
   */
  async #openAnyPort(kid: KidNumber, address: TcpAddress): Promise<PlaceAnswer> {
    const { state, listeners, options } = this.#parent
    const isAlike = ({ name }: SocketAddress) => name === address.name
    const own = state.kids.get(kid)
    // A primary and its workers never share such a port.
    const counterparts = [...state.kids.values()].filter(
      ({ number, workerOf }) => workerOf === kid || number === own?.workerOf,
    )
    const [shared] = this.#listeners(isAlike).filter((number) =>
      counterparts.every(({ listensAt }) => !listensAt?.has(number)),
    )
    if (shared !== undefined) return this.#at([shared])
    // If a kid of the same release is up without such a port, the program only looks for a free one.
    const isServing = (other: Kid) =>
      other.stage === 'up' && other.generation === own?.generation && !isWorker(own)
    if ([...state.kids.values()].some((other) => other.number !== kid && isServing(other))) {
      return { type: 'alone' }
    }
    // Otherwise such a search would use up a socket in every reload.
    for (const number of this.#listeners(isAlike, false)) {
      const reopened = reopenOnNewPort(listeners[number] as Listener, options.backlog)
      if (reopened === undefined) continue
      listeners[number] = reopened
      this.#openers.set(number, kid)
      return this.#at([this.#parent.opened(reopened)])
    }
    const answer = await this.#open(address)
    if (answer.type === 'at')
      for (const each of answer.places) this.#openers.set(each.listener, kid)
    return answer
  }

  async #find(
    kid: KidNumber,
    { type, address: text }: Extract<PlaceQuestion, { address: string }>,
  ): Promise<PlaceAnswer> {
    let address: ListenAddress
    try {
      address = parseListenAddress(text)
    } catch {
      // For example an abstract socket name.
      return { type: 'alone' }
    }
    const has = this.#parent.state.kids.get(kid)?.listensAt
    const lacking = this.#listeners((_, number) => !has?.has(number))
    const isFirst = (has?.size ?? 0) === 0
    if (type === 'export' && isFirst && lacking.length > 0) return this.#at(lacking)
    // A kid's first descriptors are the socket-activated listeners.
    const handed = address.kind === 'fd' ? address.fd - firstListener : -1
    if (handed >= 0 && handed < this.#handed) return this.#at([handed])
    if (address.kind === 'loopback') return this.#open(address)
    if (address.kind !== 'tcp' && address.kind !== 'unix') return { type: 'alone' }
    if (address.kind === 'tcp') {
      if (address.port !== 0) return this.#openTcp(kid, address)
      // A further port is for the program's own use, and its clients must reach this very process.
      return isFirst ? this.#openAnyPort(kid, address) : { type: 'alone' }
    }
    const place = formatListenAddress(address)
    const [there] = this.#listeners((its) => formatListenAddress(its) === place)
    if (there !== undefined) {
      // Many programs unlink the socket file before they listen.
      const { file } = this.#parent.listeners[there] ?? {}
      if (file !== undefined) linkBack(file)
      return this.#at([there])
    }
    return this.#open(address)
  }

  #at(numbers: readonly ListenerNumber[]): PlaceAnswer {
    const places = numbers.map((listener) => ({ listener, spare: this.#spares.get(listener) }))
    return { type: 'at', places }
  }

  async #open(address: ListenAddress): Promise<PlaceAnswer> {
    const { options, state } = this.#parent
    const identity = identityOf(options)
    const isForeign = identity?.changes === true
    if (isForeign && state.pool.everUp) {
      // At startup a program may use the parent's privileges. Later it may not, because a kid could
      // be compromised.
      if (address.kind === 'unix') return { type: 'alone' }
      if (address.kind === 'tcp' && isPrivileged(address.port))
        return { type: 'failed', code: 'EACCES' }
    }
    const place = formatListenAddress(address)
    // Reuse a socket that the program closed earlier at this address.
    const [shut] = this.#listeners(
      (its) => its.kind === 'tcp' && formatListenAddress(its) === place,
      false,
    )
    const before = shut === undefined ? undefined : this.#parent.listeners[shut]
    const owner = isForeign ? { user: String(identity.uid), group: String(identity.gid) } : {}
    const wanted = address.kind === 'unix' ? { ...address, ...owner } : address
    try {
      if (before !== undefined) {
        reopenListener(before, options.backlog)
        return this.#at([this.#parent.opened(before)])
      }
      const opened = await openListeners([wanted], options.backlog, [], (one, backlog) =>
        openListener(one, backlog, this.sockets),
      )
      return this.#at(opened.map((listener) => this.#keep(listener)))
    } catch (error) {
      const { code = 'EADDRINUSE' } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException
      if (code === 'ENOBUFS') {
        const max = maxSharedListeners(address.kind === 'unix' ? 1 : 4)
        return { type: 'alone', isFull: true, max }
      }
      if (code === 'EADDRINUSE') {
        // A program may probe its port on one address and then listen on another. In later kids the
        // probe collides with the server's own listener, but it must succeed as it did in the first
        // kid.
        const [ours] = this.#listeners(hasPort(address))
        if (ours !== undefined) return this.#at([ours])
        if (this.#isTrial) return this.#open(elsewhere(address))
      }
      this.refused = error as ListenError
      return { type: 'failed', code }
    }
  }

  #keep(listener: Listener): ListenerNumber {
    if (listener.file !== undefined) listener.file = withLink(listener.file)
    const number = this.#parent.opened(listener)
    const spare = this.sockets.take(listener.fd)
    if (spare !== undefined) this.#spares.set(number, spare)
    return number
  }
}

/**
 * How long a new kid waits for its program to listen on the old kids' ports. Undefined unless it is
 * the first kid of a reload: otherwise no old kid drains for it, or a new kid already serves those
 * ports.
 */
export function portWaitInReload(
  { kids, generations }: State,
  waitMs = minPortWaitMs,
): number | undefined {
  const up = [...kids.values()].filter((kid) => kid.stage === 'up' && !isWorker(kid))
  const newest = generations.canary?.generation ?? generations.current
  // The kid of a promoted canary is replaced like an old one.
  const isOld = ({ generation, outgoing }: Kid) => generation !== newest || outgoing === 'reload'
  return up.length > 0 && up.every(isOld) ? waitMs : undefined
}

function hasPort(address: ListenAddress): (its: SocketAddress) => boolean {
  return (its) => address.kind === 'tcp' && its.kind === 'tcp' && its.port === address.port
}

/** A free address of the same kind. */
function elsewhere(address: ListenAddress): ListenAddress {
  if (address.kind === 'unix') return { ...address, path: `${address.path}.${process.pid}` }
  return 'port' in address ? { ...address, port: 0 } : address
}

/** Whether the port is below `ip_unprivileged_port_start`. */
function isPrivileged(port: number): boolean {
  const first = readOrEmpty('/proc/sys/net/ipv4/ip_unprivileged_port_start')
  return port > 0 && port < Number(first === '' ? 1_024 : first)
}
