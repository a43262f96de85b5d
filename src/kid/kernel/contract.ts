/** What a protocol is for the kernel of a kid, and the kernel for a protocol. HTTP, SCGI, programs and all other ways to serve import this. */

import type { Socket } from 'node:net'
import type { Kid } from './handler/handler.js'
import { acceptedOfSocket, slotOfKid } from './handler/shared-names.js'

/*
 * The kernel accepts a descriptor and has it served (`Serve`): that gives a connection (`Held`), which hears from the kernel when it
 * begins, and tells it when it is complete (`HeldEvents`). A connection has one slot for its whole life. If its work is shorter than
 * that, as with HTTP, its protocol finds the slot on the kid (`slotOf`), asks for it for each piece of work, and ends that.
 */

/** Hears how a connection goes. Each may be called again. */
export interface HeldEvents {
  /** The connection is complete: nothing more is done for its client. */
  complete(): void
  /**
   * The client cannot be served any more: it has reset the connection, or the socket closed too early.
   */
  clientGone(): void
  /** Nothing of the connection is left in this process, so it is complete too. */
  closed(): void
}

/** One connection that is served. */
export interface Held {
  /** Begins to serve. Called once the kid has counted the connection. Never throws. */
  start(events: HeldEvents): void
  /** The socket, if this process serves it. */
  readonly socket?: Socket
  /** Nothing passes on the connection, so it has no slot. */
  readonly isSilent?: boolean
  /** Who the client is, by its address and port; empty if that is not known. Asked only when somebody wants to know. */
  readonly client: string
  /** Drops the connection at once. */
  destroy(): void
  /**
   * Checks whether the client has gone, because a socket without a reader does not report it. Called about once a second.
   */
  look?(): void
}

/** Takes over an accepted descriptor. The returned connection owns it. */
export type Serve = (fd: number, kid: Kid) => Held

/** Whether the clients of a listener speak HTTP, and whether they encrypt it. */
export type HttpKind = 'plain' | 'tls' | undefined

/** A piece of work that needs a slot, such as a request. A connection may ask for it again once it has ended. */
export class Work {
  /** Belongs to the slot. */
  state: 'waits' | 'runs' | 'over' = 'over'
  /** Belongs to the slot: limits how long the work may wait, or may have its slot. */
  timer: object | undefined
  /** Belongs to the slot: the client has hung up before it was served, and that was counted. */
  declare isAbandoned?: boolean
  /**
   * For an HTTP request that waits: whether it has no effect but its response, as GET has. Undefined
   * for other work, which is never reordered or skipped in an overload.
   */
  declare readonly isSafe?: boolean
  /** For a request that has a connection to itself: whether its response has begun. */
  declare readonly hasResponse?: boolean
  /** Called when the work has a slot. */
  readonly begin: () => void
  /**
   * Called when the work has waited for its slot for too long, or has had it for too long. Tells the client so. Returns false
   * if it is too late for that. Then the connection is dropped.
   */
  readonly refuse: (hasSlot: boolean) => boolean

  constructor(begin: () => void, refuse: (hasSlot: boolean) => boolean) {
    this.begin = begin
    this.refuse = refuse
  }
}

/** What the protocol says about one connection, and asks for it. */
export interface Slot {
  /** Work needs a slot. It begins in this call if a slot is free; otherwise when it is its turn, unless the connection ends. */
  ask(work: Work): void
  /** Work has ended, or waits no longer. Without an argument: that with which every connection begins. */
  end(work?: Work): void
  /** The connection lives on without a slot, so the limits of its protocol no longer apply. */
  readonly isDetached: boolean
  /** The client has gone before its request was answered. */
  clientGone(): void
  /**
   * For HTTP, so that the kid notices an overload; older kids have none of the three.
   * - `checkClient`: a request has been read. Its client may have given up while it waited.
   * - `countAbandoned`: the client has hung up before its response began.
   * - `clientClosed`: the client of a whole request that waits has closed its side. Returns true if
   *   the request will run all the same. The app must not notice the end before that.
   */
  checkClient?(work: Work, now: number): void
  countAbandoned?(work: Work): void
  clientClosed?(work: Work): boolean
  /** Set by the protocol, if requests come one after another: whether the app works for this connection. */
  isAtWork: (() => boolean) | undefined
  /**
   * Set by the protocol: whether the app still works for this connection, although its client has gone. So long the connection
   * keeps its slots. The protocol limits that itself, except by `connectionTimeout`. Older copies of preforkd do not set this.
   */
  worksOn?: (() => boolean) | undefined
  /**
   * Set by the protocol, if requests share the connection: whether all clients have what there is of their answers. `isQuiet`:
   * nothing has passed on the connection for some time.
   */
  rests?: ((isQuiet: boolean) => boolean) | undefined
  /** Whether the app has asked for the signal `kid.gone`. Older kids do not say it. */
  readonly tellsOfEnd?: boolean
  /** A limit ends this connection; count it as such. */
  cut(): void
  /** Whether the next response should announce the end of the connection, because the kid has too many. */
  readonly shouldEnd: boolean
  /**
   * Whether it should do so because the parent moves clients to other kids. Call it once for a
   * response, because it counts those that it ends. Older kids do not have it.
   */
  takeRebalance?(): boolean
  /**
   * For how many milliseconds the work that begins now has waited for others of this kid, while other kids had room; 0 if only for
   * a moment. Older kids do not say it, nor the next.
   */
  waitedAt?(now: number): number
  /** How many kids there may be. */
  readonly mostKids?: number
  /** Whether the client is near by, as a proxy is. It costs a system call. Older kids do not say it. */
  readonly isNear?: boolean
  /**
   * `onUnpark`: parked connections must end at once. `onCrowd`: there are `excess` parked connections too many. Both are
   * told of the whole kid. A listener that several connections give is called once.
   */
  onUnpark(listener: () => void): void
  onCrowd(listener: (excess: number) => void): void
  /** Older copies of preforkd call this after each request. The kid notices itself that it was held up. */
  heldUp(): void
}

/** The socket that the kid has accepted. Only older copies of preforkd/http still have another one on top of it. */
export function acceptedOf(socket: Socket): Socket {
  return (socket as { [acceptedOfSocket]?: Socket })[acceptedOfSocket] ?? socket
}

/** The slot of a kid's connection; undefined if the kid has no slots of this kind. */
export function slotOf(kid: object): Slot | undefined {
  return (kid as { [slotOfKid]?: Slot })[slotOfKid]
}
