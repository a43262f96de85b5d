/**
 * Relays messages between the kids of a program, to emulate node:cluster. One instance per server.
 */

import type { Address } from 'node:cluster'
import type { ReportedEffect } from '../../../core/events.js'
import { primaryOf } from '../../../core/kids/primary.js'
import type { SocketAddress } from '../../../options/listen-address.js'
import type { KidExit } from '../../../parent/kids/kid-process.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import type { ServerMessages } from '../../messages/in-parent.js'
import type { Channel } from '../../messages/ipc/channel.js'
import type { Frame } from '../../messages/ipc/frames.js'
import {
  fromKidPrefix,
  type MemberEvent,
  type MemberRole,
  memberEnvName,
  memberEventType,
  replaceKidType,
  subscribeType,
  ticketsType,
  toKidPrefix,
} from '../cluster.js'
import { hasPrimary } from './primary.js'
import { TicketKeys } from './tickets.js'

/** How many characters of a message are logged. */
const maxLoggedLength = 60

export class ClusterRelay implements ParentFeature {
  readonly #server: ServerView
  readonly #channels: ReadonlyMap<number, Channel>
  /** The kids that have subscribed to broadcasts, and those that have subscribed as the primary. */
  readonly #subscribers = new Set<number>()
  readonly #primarySubscribers = new Set<number>()
  readonly #ticketKeys = new TicketKeys()
  readonly #pids = new Map<number, number>()
  #hasWarned = false

  constructor(server: ServerView, messages: ServerMessages) {
    this.#server = server
    this.#channels = messages.channels
    messages.onConnected.push((kid, channel) => {
      if (this.#isProgram(kid)) this.#connect(kid, channel)
    })
    messages.relay = (kid, frame) => this.#isProgram(kid) && this.#relay(kid, frame)
  }

  /** Checked per generation, because a reload may switch between a program and a handler. */
  #isProgram(kid: number): boolean {
    const record = this.#findKid(kid)
    const options = record && this.#server.parent?.optionsOf(record.generation)
    return (options ?? this.#server.options).serves.kind === 'app'
  }

  forKid({ options, numbers }: KidSpec): KidPart | undefined {
    if (options.serves.kind !== 'app' || numbers.workerOf !== undefined) return undefined
    const { number: id, index, isPrimary = false } = numbers
    const member: MemberRole = { id, isPrimary: isPrimary && hasPrimary(options) }
    return {
      env: () => ({
        // Programs written for pm2 use this to distinguish their processes.
        NODE_APP_INSTANCE: String(index),
        ...(options.messages === 'on' && { [memberEnvName]: JSON.stringify(member) }),
      }),
    }
  }

  /** Registers the handlers for a kid's cluster requests. */
  #connect(kid: number, channel: Channel): void {
    channel.answer(subscribeType, (asPrimary) => {
      if (asPrimary !== true) this.#subscribers.add(kid)
      else if (this.#findKid(kid)?.isPrimary) this.#primarySubscribers.add(kid)
    })
    channel.answer(ticketsType, (data) => {
      return this.#ticketKeys.resolveKey(this.#findKid(kid)?.generation ?? 0, data)
    })
    channel.answer(replaceKidType, (other) => {
      // Ignore a primary that is being replaced: the other kids now belong to its successor.
      const { replaceReason, stage } = this.#findKid(kid) ?? {}
      const mayReplace = replaceReason === '' && stage === 'up'
      if (mayReplace && this.#isPrimaryOf(kid, Number(other))) {
        this.#server.parent?.dispatch({ type: 'recycle', kid: Number(other) })
      }
    })
  }

  /** Relays a cluster message to its subscribers, if any. Returns false for any other frame. */
  #relay(kid: number, { type, forwarded, data }: Frame): boolean {
    const isDirect = type.startsWith(toKidPrefix)
    if (!isDirect && type !== `${fromKidPrefix}${kid}`) return false
    // A primary that has forked assumes that `process.send` reaches a supervisor. Drop the message.
    if (this.#findKid(kid)?.unit !== undefined) return true
    const frame = [forwarded as Buffer]
    const targets = isDirect
      ? this.#directRecipients(kid, Number(type.slice(toKidPrefix.length)))
      : this.#broadcastRecipients(kid, data)
    for (const target of targets) this.#channels.get(target)?.sendFrame(frame)
    if (!isDirect && targets.length === 0 && data !== 'ready') this.#warnUndelivered(kid, data)
    return true
  }

  onKidSpawned(kid: number, pid: number): void {
    this.#pids.set(kid, pid)
    const record = this.#findKid(kid)
    if (!record?.isPrimary) this.#notifyPrimary({ is: 'online', id: kid, pid })
  }

  onEvent(event: ReportedEffect): void {
    if (event.type !== 'up') return
    const { kid } = event
    if (this.#findKid(kid)?.isPrimary) {
      // A new primary has missed the events of kids that were spawned before it.
      for (const [id, pid] of this.#pids) {
        if (this.#primaryFor(id)?.number === kid) this.#notifyPrimary({ is: 'online', id, pid })
      }
    } else {
      const address = memberAddressOf(this.#server.address)
      this.#notifyPrimary({ is: 'listening', id: kid, pid: this.#pids.get(kid), address })
    }
  }

  ended(kid: number, { code, signal, wasRequested: isAsked = false }: KidExit): void {
    this.#notifyPrimary({ is: 'exit', id: kid, pid: this.#pids.get(kid), code, signal, isAsked })
    this.#pids.delete(kid)
    this.#subscribers.delete(kid)
    this.#primarySubscribers.delete(kid)
  }

  /** Notifies the primary of an event of one of its kids. */
  #notifyPrimary(event: MemberEvent): void {
    const primary = this.#primaryFor(event.id)
    if (primary === undefined || !this.#isMember(event.id)) return
    this.#channels.get(primary.number)?.send(memberEventType, event)
  }

  /**
   * The recipient of a primary's message to one kid, which buffers it until the program listens.
   */
  #directRecipients(kid: number, to: number): number[] {
    return this.#isPrimaryOf(kid, to) ? [to] : []
  }

  /**
   * The recipients of a message to the primary. Other subscribers get it too, except for pm2's
   * 'ready', which is meant for the process manager.
   */
  #broadcastRecipients(kid: number, data: unknown): number[] {
    const primary = this.#primaryFor(kid)
    const isPlain = data !== 'ready'
    return [...this.#channels.keys()].filter(
      (other) =>
        (other === primary?.number && this.#primarySubscribers.has(other)) ||
        (isPlain && other !== kid && this.#subscribers.has(other)),
    )
  }

  /** A canary and the pool each have their own primary. */
  #primaryFor(kid: number) {
    const { parent } = this.#server
    return parent && primaryOf(parent.state, this.#findKid(kid)?.isCanary)
  }

  #isPrimaryOf(primary: number, kid: number): boolean {
    return this.#primaryFor(kid)?.number === primary && this.#isMember(kid)
  }

  /** Whether a kid belongs to the current primary: it is another kid of the same generation. */
  #isMember(kid: number): boolean {
    const primary = this.#primaryFor(kid)
    const record = this.#findKid(kid)
    return record !== undefined && record !== primary && record.generation === primary?.generation
  }

  #findKid(number: number) {
    return this.#server.parent?.state.kids.get(number)
  }

  #warnUndelivered(kid: number, data: unknown): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const text = JSON.stringify(data) ?? ''
    const start = text.length > maxLoggedLength ? `${text.slice(0, maxLoggedLength)}...` : text
    this.#server.log.warn(
      { event: 'messages.unhandled' },
      `kid ${kid} sends messages by process.send that nobody takes: ${start}`,
    )
  }
}

function memberAddressOf(address: SocketAddress | undefined): Address {
  if (address === undefined) return { address: '::', port: 0, addressType: 6 }
  if (address.kind === 'unix') return { address: address.path, port: -1, addressType: -1 }
  const { host, port } = address
  return { address: host, port, addressType: host.includes(':') ? 6 : 4 }
}
