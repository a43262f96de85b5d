/**
 * Relays messages between the kids of an app, to emulate node:cluster. One instance per server.
 */

import type { Address } from 'node:cluster'
import { pluralize } from '../../../../common/format.js'
import type { ReportedEffect } from '../../../../core/events.js'
import { findPrimaryKid } from '../../../../core/kids/primary.js'
import type { SocketAddress } from '../../../../options/listen-address.js'
import type { KidExit } from '../../../../parent/kids/kid-process.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../../parent/kids/spawn/kid-spec.js'
import { ThrottledCounter } from '../../../../parent/kids/throttled-counter.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import type { ServerMessages } from '../../messages/in-parent.js'
import type { Channel } from '../../messages/ipc/channel.js'
import type { Frame } from '../../messages/ipc/frames.js'
import {
  type ClusterMemberEvent,
  type ClusterMemberRole,
  clusterRoleEnvName,
  fromKidTypePrefix,
  isNeededMessageType,
  memberEventType,
  replaceKidMessageType,
  subscribeMessageType,
  ticketKeysMessageType,
  toKidTypePrefix,
} from '../cluster.js'
import { emulatesClusterPrimary } from './primary.js'
import { TicketKeys } from './tls-ticket-keys.js'

/**
 * The type of a message between the parents of an upgrade. It reaches the listeners on `process`,
 * but not those on `cluster`, because the sender's own primary has handled it.
 */
const foreignMessageType = `${toKidTypePrefix}0`

/** How many characters of a message are logged. */
const maxLoggedLength = 60

export class ClusterRelay implements ParentFeature {
  readonly #server: ServerView
  readonly #otherParents: ServerMessages['otherParents']
  readonly #channels: ReadonlyMap<number, Channel>
  /** The kids that have subscribed to broadcasts. */
  readonly #subscribedKids = new Set<number>()
  /** The kids that have subscribed as the primary, each with its generation. */
  readonly #primarySubscribers = new Map<number, number>()
  /** The generation of the last such kid that has exited. */
  #exitedPrimaryGeneration: number | undefined
  readonly #lostMessages = new ThrottledCounter((lost) => {
    this.#server.log.warn(
      { event: 'messages.unhandled', lost },
      `the primary had already exited, and missed ${pluralize(lost, 'message')} from other kids`,
    )
  })
  readonly #ticketKeys = new TicketKeys()
  readonly #pidByKid = new Map<number, number>()
  #hasWarned = false

  constructor(server: ServerView, messages: ServerMessages) {
    this.#server = server
    this.#otherParents = messages.otherParents
    this.#channels = messages.channels
    messages.onChannelOpened.push((kid, channel) => {
      if (this.#runsApp(kid)) this.#registerHandlers(kid, channel)
    })
    messages.relayFrame = (kid, frame) =>
      kid === undefined
        ? this.#relayForeignMessage(frame)
        : this.#runsApp(kid) && this.#relayMessage(kid, frame)
  }

  /** Checked per generation, because a reload may switch between an app and a handler. */
  #runsApp(kid: number): boolean {
    const record = this.#findKid(kid)
    const options = record && this.#server.parent?.optionsOfGeneration(record.generation)
    return (options ?? this.#server.options).serves.kind === 'app'
  }

  createKidResource({ options, identifiers }: KidSpec): KidResource | undefined {
    if (options.serves.kind !== 'app' || identifiers.workerOf !== undefined) return undefined
    const { number: id, index, isPrimary = false } = identifiers
    const member: ClusterMemberRole = {
      id,
      isPrimary: isPrimary && emulatesClusterPrimary(options),
    }
    return {
      env: () => ({
        // Apps written for pm2 use this to distinguish their processes.
        NODE_APP_INSTANCE: String(index),
        ...(options.messages === 'on' && { [clusterRoleEnvName]: JSON.stringify(member) }),
      }),
    }
  }

  /** Registers the handlers for a kid's cluster requests. */
  #registerHandlers(kid: number, channel: Channel): void {
    channel.answer(subscribeMessageType, (asPrimary) => {
      const record = this.#findKid(kid)
      if (asPrimary !== true) this.#subscribedKids.add(kid)
      else if (record?.isPrimary) this.#primarySubscribers.set(kid, record.generation)
    })
    channel.answer(isNeededMessageType, () => this.#isNeededAsPrimary(kid))
    channel.answer(ticketKeysMessageType, (data) => {
      return this.#ticketKeys.resolveSharedKey(this.#findKid(kid)?.generation ?? 0, data)
    })
    channel.answer(replaceKidMessageType, (other) => {
      // Ignore a primary that is being replaced: the other kids now belong to its successor.
      const { replaceReason, stage } = this.#findKid(kid) ?? {}
      const mayReplace = replaceReason === '' && stage === 'up'
      if (mayReplace && this.#isPrimaryOf(kid, Number(other))) {
        this.#server.parent?.dispatch({ type: 'recycle', kid: Number(other) })
      }
    })
  }

  /**
   * A draining primary stays for the kids that drain too, and for all until its successor is up. A
   * kid counts until its channel has closed, because that may still hold messages after its exit.
   */
  #isNeededAsPrimary(primary: number): boolean {
    const stages = [...this.#channels.keys()]
      .filter((kid) => kid !== primary && this.#primaryFor(kid)?.number === primary)
      .map((kid) => this.#findKid(kid)?.stage)
    return stages.some((stage) => stage !== 'pending') && stages.some((stage) => stage !== 'up')
  }

  /** Relays a cluster message to its subscribers, if any. Returns false for any other frame. */
  #relayMessage(kid: number, relay: Frame): boolean {
    const { type, forwardableBytes, data } = relay
    const isDirect = type.startsWith(toKidTypePrefix)
    if (!isDirect && type !== `${fromKidTypePrefix}${kid}`) return false
    // A primary that has forked assumes that `process.send` reaches a supervisor. Drop the message.
    if (this.#findKid(kid)?.unit !== undefined) return true
    const frame = [forwardableBytes as Buffer]
    const targets = isDirect
      ? this.#directRecipients(kid, Number(type.slice(toKidTypePrefix.length)))
      : this.#broadcastRecipients(kid, data)
    for (const target of targets) this.#channels.get(target)?.sendFrame(frame)
    if (isDirect || data === 'ready') return true
    const isForwarded = this.#otherParents.forward(relay, foreignMessageType)
    if (this.#hasLostPrimary(kid)) this.#lostMessages.add(1)
    else if (targets.length === 0 && !isForwarded) this.#warnAboutUndeliveredMessage(kid, data)
    return true
  }

  /** Whether the primary that has listened to this kid has exited, and no successor listens. */
  #hasLostPrimary(kid: number): boolean {
    if (this.#exitedPrimaryGeneration === undefined) return false
    if (this.#primarySubscribers.has(this.#primaryFor(kid)?.number ?? 0)) return false
    // A kid's last messages may be read after its exit.
    const generation = this.#findKid(kid)?.generation ?? this.#exitedPrimaryGeneration
    return generation === this.#exitedPrimaryGeneration
  }

  /** Like `#relayMessage`, for a frame from the other parent of an upgrade. */
  #relayForeignMessage({ type, forwardableBytes }: Frame): boolean {
    if (type !== foreignMessageType) return false
    for (const kid of this.#subscribedKids)
      this.#channels.get(kid)?.sendFrame([forwardableBytes as Buffer])
    return true
  }

  onKidSpawned(kid: number, pid: number): void {
    this.#pidByKid.set(kid, pid)
    const record = this.#findKid(kid)
    if (!record?.isPrimary) this.#notifyPrimary({ is: 'online', id: kid, pid })
  }

  onEvent(event: ReportedEffect): void {
    // The log is about to be closed.
    if (event.type === 'stopped') this.#lostMessages.flush()
    if (event.type !== 'up') return
    const { kid } = event
    if (this.#findKid(kid)?.isPrimary) {
      // A new primary has missed the events of kids that were spawned before it.
      for (const [id, pid] of this.#pidByKid) {
        if (this.#primaryFor(id)?.number === kid) this.#notifyPrimary({ is: 'online', id, pid })
      }
    } else {
      const address = memberAddressOf(this.#server.address)
      this.#notifyPrimary({ is: 'listening', id: kid, pid: this.#pidByKid.get(kid), address })
    }
  }

  onKidExit(kid: number, { code, signal, wasRequested: isAsked = false }: KidExit): void {
    this.#notifyPrimary({
      is: 'exit',
      id: kid,
      pid: this.#pidByKid.get(kid),
      code,
      signal,
      isAsked,
    })
    this.#pidByKid.delete(kid)
    this.#subscribedKids.delete(kid)
    this.#exitedPrimaryGeneration =
      this.#primarySubscribers.get(kid) ?? this.#exitedPrimaryGeneration
    this.#primarySubscribers.delete(kid)
  }

  /** Notifies the primary of an event of one of its kids. */
  #notifyPrimary(event: ClusterMemberEvent): void {
    const primary = this.#primaryFor(event.id)
    if (primary === undefined || !this.#isClusterMember(event.id)) return
    this.#channels.get(primary.number)?.send(memberEventType, event)
  }

  /**
   * The recipient of a primary's message to one kid, which buffers it until the app listens.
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
        (isPlain && other !== kid && this.#subscribedKids.has(other)),
    )
  }

  /** A canary and the pool each have their own primary. */
  #primaryFor(kid: number) {
    const { parent } = this.#server
    return parent && findPrimaryKid(parent.state, this.#findKid(kid)?.isCanary)
  }

  #isPrimaryOf(primary: number, kid: number): boolean {
    return this.#primaryFor(kid)?.number === primary && this.#isClusterMember(kid)
  }

  /** Whether a kid belongs to the current primary: it is another kid of the same generation. */
  #isClusterMember(kid: number): boolean {
    const primary = this.#primaryFor(kid)
    const record = this.#findKid(kid)
    return record !== undefined && record !== primary && record.generation === primary?.generation
  }

  #findKid(number: number) {
    return this.#server.parent?.state.kids.get(number)
  }

  #warnAboutUndeliveredMessage(kid: number, data: unknown): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const text = JSON.stringify(data) ?? ''
    const start = text.length > maxLoggedLength ? `${text.slice(0, maxLoggedLength)}...` : text
    this.#server.log.warn(
      { event: 'messages.unhandled' },
      `kid ${kid} calls process.send, but there is no listener: ${start}`,
    )
  }
}

function memberAddressOf(address: SocketAddress | undefined): Address {
  if (address === undefined) return { address: '::', port: 0, addressType: 6 }
  if (address.kind === 'unix') return { address: address.path, port: -1, addressType: -1 }
  const { host, port } = address
  return { address: host, port, addressType: host.includes(':') ? 6 : 4 }
}
