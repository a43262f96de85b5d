/** Opens a listener for all kids when an app calls `listen()`. One instance per server. */

import type { ListenError } from '../../../../common/errors.js'
import type { KidNumber, ListenerNumber } from '../../../../core/id-types.js'
import { minPortWaitMs, portWaitMs } from '../../../../core/listeners/app-listeners.js'
import { getListener, hasClosedListeners } from '../../../../core/state.js'
import type { KidView, StateView } from '../../../../core/state-view.js'
import { isClusterWorker, workersOf } from '../../../../core/units/members.js'
import {
  formatListenAddress,
  type ListenAddress,
  parseListenAddress,
  type SocketAddress,
  type TcpAddress,
} from '../../../../options/listen-address.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import type { KidIdentifiers } from '../../../../parent/kids/spawn/kid-spec.js'
import type { OpenPipe } from '../../../../parent/kids/spawn/pipes.js'
import { firstListenerFd } from '../../../../parent/kids/spawn/server-command.js'
import type { ParentView } from '../../../../parent/loop/parent-view.js'
import { identityOf } from '../../../../system/processes/identity.js'
import {
  type Listener,
  reopenListener,
  reopenOnNewPort,
} from '../../../../system/sockets/listeners.js'
import { readFirstUnprivilegedPort } from '../../../../system/sockets/network-namespace.js'
import { openListener } from '../../../../system/sockets/open-listener.js'
import { openListeners } from '../../../../system/sockets/open-listeners.js'
import { addBackupLink, restoreFromBackupLink } from '../../../../system/sockets/socket-file.js'
import { maxSharedListeners, UnboundSockets } from '../../../../system/sockets/unbound-sockets.js'
import {
  type ListenerReply,
  type ListenerRequest,
  maxListenRequestBytes,
  parseListenerRequest,
} from '../listen-requests.js'
import { openRequestPipes } from './request-pipes.js'

export class AppListeners {
  readonly spareSockets = new UnboundSockets()
  readonly addressChanges = new AddressChanges()
  /** The error of the last request, if it failed. Most apps exit after that. */
  lastError: ListenError | undefined
  readonly #parent: ParentView
  readonly #activatedListenerCount: number
  readonly #isTrialRun: boolean
  /** For each listener, the id of the inherited unbound socket that it was made from. */
  readonly #spareIdByListener = new Map<ListenerNumber, number>()
  /** Serializes requests, because two kids may ask for the same address at once. */
  #requestQueue: Promise<unknown> = Promise.resolve()

  /**
   * The first `activatedListenerCount` listeners come from socket activation. In a trial run
   * (`isTrialRun`), an address that another server holds is replaced with a free one.
   */
  constructor(parent: ParentView, activatedListenerCount: number, isTrialRun: boolean) {
    this.#parent = parent
    this.#activatedListenerCount = activatedListenerCount
    this.#isTrialRun = isTrialRun
  }

  /** The pipes, spare sockets and settings for a kid that is about to be spawned. */
  createKidResource({ number: kid, workerOf }: KidIdentifiers, openPipe: OpenPipe): KidResource {
    const { kidFds, ...pipes } = openListenPipes(
      openPipe,
      (request) => this.#enqueueRequest(kid, request),
      (detail) => this.#parent.dispatch({ type: 'protocolViolation', kid, detail }),
    )
    // A worker inherits the spare sockets from its primary, and the unit waits for the expected
    // ports.
    const free = workerOf === undefined ? this.spareSockets.freeSockets : []
    const commonListeners = workerOf === undefined ? this.#listenersServedByAllKids() : []
    const { state } = this.#parent
    const portWaitsMs = commonListeners.map((number) => portWaitMs(getListener(state, number)))
    return {
      ...pipes,
      unnamedFds: [...kidFds, ...free.map(({ fd }) => fd)],
      settings: (toKidFd) => ({
        portWaitMs: portWaitMsDuringReload(state, Math.max(0, ...portWaitsMs)),
        places: {
          pipes: [toKidFd(kidFds[0]), toKidFd(kidFds[1])],
          spares: Object.fromEntries(free.map(({ id, fd }) => [id, toKidFd(fd)])),
          usual: commonListeners,
          handed: this.#activatedListenerCount,
          knowsFree: true,
        },
      }),
    }
  }

  /** Queues a request behind earlier ones. Never rejects. */
  #enqueueRequest(kid: KidNumber, request: ListenerRequest): Promise<ListenerReply> {
    const reply = this.#requestQueue.then(() => this.#handleRequest(kid, request))
    this.#requestQueue = reply
    return reply
  }

  /** The listeners that every running kid serves, and that a new kid will probably claim too. */
  #listenersServedByAllKids(): ListenerNumber[] {
    const { state } = this.#parent
    const upKids = [...state.kids.values()].filter(
      (kid) => kid.stage === 'up' && !isClusterWorker(kid),
    )
    if (upKids.length === 0) return []
    const servesListener = (kid: KidView, number: ListenerNumber) =>
      [kid, ...workersOf(state, kid)].some(({ servedListeners }) => servedListeners?.has(number))
    return this.#findListeners((_, number) => upKids.every((kid) => servesListener(kid, number)))
  }

  /**
   * The numbers of the matching listeners. With `isOpen` false, searches those that apps have
   * closed.
   */
  #findListeners(
    matches: (address: SocketAddress, number: ListenerNumber) => boolean | undefined,
    isOpen = true,
  ): ListenerNumber[] {
    const { state, listeners } = this.#parent
    return [...listeners.entries()]
      .filter(([number, { address }]) => {
        return state.listeners[number]?.open === isOpen && matches(address, number)
      })
      .map(([number]) => number)
  }

  async #handleRequest(kid: KidNumber, request: ListenerRequest): Promise<ListenerReply> {
    const { state } = this.#parent
    if ('listener' in request) {
      const { type, listener } = request
      // The number is untrusted. A kid may free only a listener that its app has claimed.
      const isClaimed = state.kids.get(kid)?.servedListeners?.has(listener) === true
      const isImmediate = type === 'free' && isClaimed
      if (listener < state.listeners.length) this.#closeListener(kid, listener, isImmediate)
      return { type: 'alone' }
    }
    this.lastError = undefined
    // The server is stopping and the kid will follow. Until then its app gets no listeners.
    if (hasClosedListeners(state)) return this.#createReply([])
    const reply = await this.#resolveListenerRequest(kid, request)
    // The kid may have died meanwhile.
    if (reply.type !== 'at' || !state.kids.has(kid)) return reply
    for (const { listener } of reply.places) this.#parent.setKidListening(kid, listener, true)
    return reply
  }

  #closeListener(kid: KidNumber, listener: ListenerNumber, immediately: boolean): void {
    this.addressChanges.onClose(kid, listener)
    if (!this.#parent.state.kids.has(kid)) return
    this.#parent.dispatch({
      type: 'listeningChanged',
      kid,
      listener,
      on: false,
      atOnce: immediately,
    })
  }

  /** Opens an address, or returns the listener that already has its port. */
  async #openTcp(kid: KidNumber, address: TcpAddress): Promise<ListenerReply> {
    const { state } = this.#parent
    const addressText = formatListenAddress(address)
    const [open] = this.#findListeners((other) => formatListenAddress(other) === addressText)
    for (const listener of open === undefined ? this.#findListeners(matchesPort(address)) : []) {
      const { closedBy } = getListener(state, listener)
      // A running app is moving its server to another address. One that is still starting is
      // only probing.
      const isMoving = closedBy?.kid === kid && state.kids.get(kid)?.stage === 'up'
      // An inherited socket cannot be shut down, so the app would find its own port in use.
      if (isMoving && !this.#parent.listeners[listener]?.inherited)
        this.#closeListener(kid, listener, true)
    }
    const reply = open === undefined ? await this.#openListener(address) : this.#createReply([open])
    for (const { listener } of reply.type === 'at' ? reply.places : []) {
      const isOnPort = this.#findListeners(matchesPort(address)).includes(listener)
      if (isOnPort) this.addressChanges.onListen(kid, listener, addressText)
    }
    return reply
  }

  /**
   * The first `listen(0)` calls of all kids share one listener, never one with a fixed port. It is
   * found by its name, which is the requested address and survives an upgrade.
   */
  async #openAnyPort(kid: KidNumber, address: TcpAddress): Promise<ListenerReply> {
    const { state, listeners, options } = this.#parent
    const hasSameName = ({ name }: SocketAddress) => name === address.name
    const ownKid = state.kids.get(kid)
    // A primary and its workers never share such a port.
    const counterparts = [...state.kids.values()].filter(
      ({ number, workerOf }) => workerOf === kid || number === ownKid?.workerOf,
    )
    const [shared] = this.#findListeners(hasSameName).filter((number) =>
      counterparts.every(({ servedListeners }) => !servedListeners?.has(number)),
    )
    if (shared !== undefined) return this.#createReply([shared])
    // If a kid of the same release is up without such a port, the app is only searching for a
    // free one.
    const isServing = (other: KidView) =>
      other.stage === 'up' && other.generation === ownKid?.generation && !isClusterWorker(ownKid)
    if ([...state.kids.values()].some((other) => other.number !== kid && isServing(other))) {
      return { type: 'alone' }
    }
    // Reuse a closed listener, or such a search would use up a socket in every reload.
    for (const number of this.#findListeners(hasSameName, false)) {
      const reopenedListener = reopenOnNewPort(listeners[number] as Listener, options.backlog)
      if (reopenedListener === undefined) continue
      return this.#createReply([this.#parent.addListener(reopenedListener, number)])
    }
    return this.#openListener(address)
  }

  async #resolveListenerRequest(
    kid: KidNumber,
    { type, address: text }: Extract<ListenerRequest, { address: string }>,
  ): Promise<ListenerReply> {
    let address: ListenAddress
    try {
      address = parseListenAddress(text)
    } catch {
      // For example an abstract socket name.
      return { type: 'alone' }
    }
    const claimedListeners = this.#parent.state.kids.get(kid)?.servedListeners
    const unclaimedListeners = this.#findListeners((_, number) => !claimedListeners?.has(number))
    const isFirst = (claimedListeners?.size ?? 0) === 0
    if (type === 'export' && isFirst && unclaimedListeners.length > 0)
      return this.#createReply(unclaimedListeners)
    // A kid's first descriptors are the socket-activated listeners.
    const activatedIndex = address.kind === 'fd' ? address.fd - firstListenerFd : -1
    if (activatedIndex >= 0 && activatedIndex < this.#activatedListenerCount)
      return this.#createReply([activatedIndex])
    if (address.kind === 'loopback') {
      // An exported app without `PORT`. Nobody could reach it on a container's localhost.
      const isContainer = this.#parent.options.container === 'on'
      return this.#openListener(isContainer ? parseListenAddress(`:${address.port}`) : address)
    }
    if (address.kind !== 'tcp' && address.kind !== 'unix') return { type: 'alone' }
    if (address.kind === 'tcp') {
      if (address.port !== 0) return this.#openTcp(kid, address)
      // A further port is private to the app, so its clients must reach this process.
      return isFirst ? this.#openAnyPort(kid, address) : { type: 'alone' }
    }
    const addressText = formatListenAddress(address)
    const [existing] = this.#findListeners((other) => formatListenAddress(other) === addressText)
    if (existing !== undefined) {
      // Many apps unlink the socket file before they listen.
      const { file } = this.#parent.listeners[existing] ?? {}
      if (file !== undefined) restoreFromBackupLink(file)
      return this.#createReply([existing])
    }
    return this.#openListener(address)
  }

  #createReply(numbers: readonly ListenerNumber[]): ListenerReply {
    const places = numbers.map((listener) => ({
      listener,
      spare: this.#spareIdByListener.get(listener),
    }))
    return { type: 'at', places }
  }

  async #openListener(address: ListenAddress): Promise<ListenerReply> {
    const { options, state } = this.#parent
    const identity = identityOf(options)
    const runsAsOtherUser = identity?.differsFromParent === true
    if (runsAsOtherUser && state.pool.hasEverBeenUp) {
      // At startup an app may use the parent's privileges. Later it may not, because a kid could
      // be compromised.
      if (address.kind === 'unix') return { type: 'alone' }
      if (address.kind === 'tcp' && isPrivilegedPort(address.port))
        return { type: 'failed', code: 'EACCES' }
    }
    const addressText = formatListenAddress(address)
    // Reuse a socket that the app closed earlier at this address.
    const [closedNumber] = this.#findListeners(
      (other) => other.kind === 'tcp' && formatListenAddress(other) === addressText,
      false,
    )
    const closedListener =
      closedNumber === undefined ? undefined : this.#parent.listeners[closedNumber]
    const owner = runsAsOtherUser ? { user: String(identity.uid), group: String(identity.gid) } : {}
    const addressToOpen = address.kind === 'unix' ? { ...address, ...owner } : address
    try {
      if (closedListener !== undefined) {
        reopenListener(closedListener, options.backlog)
        return this.#createReply([this.#parent.addListener(closedListener)])
      }
      const openedListeners = await openListeners(
        [addressToOpen],
        options.backlog,
        [],
        (one, backlog) => openListener(one, backlog, this.spareSockets),
      )
      return this.#createReply(openedListeners.map((listener) => this.#registerListener(listener)))
    } catch (error) {
      const { code = 'EADDRINUSE' } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException
      if (code === 'ENOBUFS') {
        const max = maxSharedListeners(address.kind === 'unix' ? 1 : 4)
        return { type: 'alone', isFull: true, max }
      }
      if (code === 'EADDRINUSE') {
        // An app may probe its port on one address and then listen on another. In later kids the
        // probe collides with the server's own listener, but it must succeed as it did in the first
        // kid.
        const [existing] = this.#findListeners(matchesPort(address))
        if (existing !== undefined) return this.#createReply([existing])
        if (this.#isTrialRun) return this.#openListener(freeAddressOfSameKind(address))
      }
      this.lastError = error as ListenError
      return { type: 'failed', code }
    }
  }

  #registerListener(listener: Listener): ListenerNumber {
    if (listener.file !== undefined) listener.file = addBackupLink(listener.file)
    const number = this.#parent.addListener(listener)
    const spare = this.spareSockets.takeBoundSocket(listener.fd)
    if (spare !== undefined) this.#spareIdByListener.set(number, spare)
    return number
  }
}

/**
 * How long a new kid waits for its app to listen on the old kids' ports. Undefined unless it is
 * the first kid of a reload: otherwise no old kid drains for it, or a new kid already serves those
 * ports.
 */
export function portWaitMsDuringReload(
  { kids, generations, rollout }: StateView,
  waitMs = minPortWaitMs,
): number | undefined {
  const upKids = [...kids.values()].filter((kid) => kid.stage === 'up' && !isClusterWorker(kid))
  const newestGeneration = rollout?.generation ?? generations.current
  // The kid of a promoted canary is replaced like an old one.
  const isOld = ({ generation, replaceReason }: KidView) =>
    generation !== newestGeneration || replaceReason === 'reload'
  return upKids.length > 0 && upKids.every(isOld) ? waitMs : undefined
}

function matchesPort(address: ListenAddress): (other: SocketAddress) => boolean {
  return (other) => address.kind === 'tcp' && other.kind === 'tcp' && other.port === address.port
}

/** A free address of the same kind. */
function freeAddressOfSameKind(address: ListenAddress): ListenAddress {
  if (address.kind === 'unix') return { ...address, path: `${address.path}.${process.pid}` }
  return 'port' in address ? { ...address, port: 0 } : address
}

/** Whether the port is below `ip_unprivileged_port_start`. */
function isPrivilegedPort(port: number): boolean {
  return port > 0 && port < readFirstUnprivilegedPort()
}

/*
 * Warns when an app requests a different address on a port that is already open, which needs a
 * restart.
 */

/*
 * The kernel does not allow 127.0.0.1:80 next to 0.0.0.0:80, and closing the old socket would reset
 * its clients. So the app gets the old socket. Many apps first probe their port on several
 * addresses, so only the requests that a kid still holds when it is up count.
 */
export class AddressChanges {
  /** The addresses that each kid has requested, per listener. */
  readonly #requestedAddresses = new Map<KidNumber, Map<ListenerNumber, string[]>>()
  #loggedWarnings = { generation: 0, texts: new Set<string>() }

  onListen(kid: KidNumber, listener: ListenerNumber, address: string): void {
    const byListener = this.#requestedAddresses.get(kid) ?? new Map<ListenerNumber, string[]>()
    // Bounded, because a kid can send any number of requests.
    const addresses = [...(byListener.get(listener) ?? []).slice(0, 3), address]
    this.#requestedAddresses.set(kid, byListener.set(listener, addresses))
  }

  onClose(kid: KidNumber, listener: ListenerNumber): void {
    this.#requestedAddresses.get(kid)?.delete(listener)
  }

  /** Returns the warnings that have not been returned yet in this generation. */
  takeWarnings({ state, listeners }: ParentView): string[] {
    const warnings: string[] = []
    for (const [number, byListener] of this.#requestedAddresses) {
      const kid = state.kids.get(number)
      if (kid === undefined) this.#requestedAddresses.delete(number)
      if (kid?.stage !== 'up' || kid.generation !== state.generations.current) continue
      if (this.#loggedWarnings.generation !== kid.generation) {
        this.#loggedWarnings = { generation: kid.generation, texts: new Set() }
      }
      for (const [listener, addresses] of byListener) {
        const openAddress = formatListenAddress((listeners[listener] as Listener).address)
        if (addresses.includes(openAddress) || this.#loggedWarnings.texts.has(openAddress)) continue
        this.#loggedWarnings.texts.add(openAddress)
        warnings.push(
          `the program asks for ${addresses.join(' and ')}, but the server still listens on ${openAddress}: moving the app to another address on the same port requires a restart`,
        )
      }
    }
    return warnings
  }
}

/* The parent's end of the two pipes on which an app's kid requests listeners. */

/**
 * `handleRequest` resolves with the reply. If the kid sends an invalid request, `onProtocolError`
 * gets the explanation.
 */
function openListenPipes(
  openPipe: OpenPipe,
  handleRequest: (request: ListenerRequest) => Promise<ListenerReply>,
  onProtocolError: (detail: string) => void,
) {
  return openRequestPipes(openPipe, {
    logName: 'listen request',
    maxBytes: maxListenRequestBytes,
    parse: parseListenerRequest,
    handle: handleRequest,
    onInvalidRequest: onProtocolError,
  })
}
