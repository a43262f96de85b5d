/**
 * Passes on what the kids of a program send each other, because to the program they are a cluster.
 * One for each server.
 */

import type { Address } from 'node:cluster'
import type { ReportedEffect } from '../../../core/events.js'
import { primaryOf } from '../../../core/kids/primary.js'
import type { SocketAddress } from '../../../options/listen-address.js'
import type { KidExit } from '../../../parent/kids/kid-process.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import type { Attached } from '../../../parent/loop/attached.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import type { ServerMessages } from '../../messages/in-parent.js'
import type { Channel } from '../../messages/ipc/channel.js'
import type { Frame } from '../../messages/ipc/frames.js'
import {
  dismissType,
  listensType,
  type MemberNews,
  type MemberRole,
  memberName,
  memberType,
  saidBy,
  saidTo,
  ticketsType,
} from '../cluster.js'
import { hasPrimary } from '../options.js'
import { TicketKeys } from './tickets.js'

/** How much of a message is shown, in characters. */
const shown = 60

export class Cluster implements Attached {
  readonly #server: Preforker
  readonly #channels: ReadonlyMap<number, Channel>
  /** Kids whose programs listen for the messages of others, and those that do so as the primary. */
  readonly #listeners = new Set<number>()
  readonly #primaries = new Set<number>()
  readonly #tickets = new TicketKeys()
  readonly #pids = new Map<number, number>()
  #hasWarned = false

  constructor(server: Preforker, messages: ServerMessages) {
    this.#server = server
    this.#channels = messages.channels
    messages.onConnected.push((kid, channel) => {
      if (this.#isProgram(kid)) this.#connect(kid, channel)
    })
    messages.relay = (kid, frame) => this.#isProgram(kid) && this.#relay(kid, frame)
  }

  /** A reload may bring a program, or a handler in its place. */
  #isProgram(kid: number): boolean {
    const record = this.#kid(kid)
    const options = record && this.#server.parent?.optionsOf(record.generation)
    return (options ?? this.#server.options).serves.kind === 'app'
  }

  forKid({ options, numbers }: KidSpec): KidPart | undefined {
    if (options.serves.kind !== 'app' || numbers.workerOf !== undefined) return undefined
    const { number: id, index, isPrimary = false } = numbers
    const member: MemberRole = { id, isPrimary: isPrimary && hasPrimary(options) }
    return {
      env: () => ({
        // Programs that ran under pm2 tell their processes apart by this.
        NODE_APP_INSTANCE: String(index),
        ...(options.messages === 'on' && { [memberName]: JSON.stringify(member) }),
      }),
    }
  }

  /** Answers what a kid asks of the cluster. */
  #connect(kid: number, channel: Channel): void {
    channel.answer(listensType, (asPrimary) => {
      if (asPrimary !== true) this.#listeners.add(kid)
      else if (this.#kid(kid)?.isPrimary) this.#primaries.add(kid)
    })
    channel.answer(ticketsType, (said) => {
      return this.#tickets.resolveKey(this.#kid(kid)?.generation ?? 0, said)
    })
    channel.answer(dismissType, (other) => {
      // What a primary does to the others while it ends itself does not count: its successor has
      // them.
      const { replaceReason: outgoing, stage } = this.#kid(kid) ?? {}
      const mayDismiss = outgoing === '' && stage === 'up'
      if (mayDismiss && this.#looksAfter(kid, Number(other))) {
        this.#server.parent?.dispatch({ type: 'recycle', kid: Number(other) })
      }
    })
  }

  /** Whether the frame was for the cluster. Then it was passed on, or nobody listens. */
  #relay(kid: number, { type, forwarded, data }: Frame): boolean {
    const isToOne = type.startsWith(saidTo)
    if (!isToOne && type !== `${saidBy}${kid}`) return false
    // A primary that has forked takes `process.send` for a supervisor's, and reports to it in vain.
    if (this.#kid(kid)?.unit !== undefined) return true
    const frame = [forwarded as Buffer]
    const targets = isToOne
      ? this.#one(kid, Number(type.slice(saidTo.length)))
      : this.#all(kid, data)
    for (const target of targets) this.#channels.get(target)?.sendFrame(frame)
    if (!isToOne && targets.length === 0 && data !== 'ready') this.#warn(kid, data)
    return true
  }

  spawned(kid: number, pid: number): void {
    this.#pids.set(kid, pid)
    const record = this.#kid(kid)
    if (!record?.isPrimary) this.#tell({ is: 'online', id: kid, pid })
  }

  onEvent(news: ReportedEffect): void {
    if (news.type !== 'up') return
    const { kid } = news
    if (this.#kid(kid)?.isPrimary) {
      // It has not heard of those that came before it.
      for (const [id, pid] of this.#pids) {
        if (this.#primaryFor(id)?.number === kid) this.#tell({ is: 'online', id, pid })
      }
    } else {
      const address = memberAddressOf(this.#server.address)
      this.#tell({ is: 'listening', id: kid, pid: this.#pids.get(kid), address })
    }
  }

  ended(kid: number, { code, signal, wasRequested: isAsked = false }: KidExit): void {
    this.#tell({ is: 'exit', id: kid, pid: this.#pids.get(kid), code, signal, isAsked })
    this.#pids.delete(kid)
    this.#listeners.delete(kid)
    this.#primaries.delete(kid)
  }

  /** Tells the primary what happens to one of its kids. */
  #tell(news: MemberNews): void {
    const primary = this.#primaryFor(news.id)
    if (primary === undefined || !this.#isMember(news.id)) return
    this.#channels.get(primary.number)?.send(memberType, news)
  }

  /** A message of the primary for one kid. It waits there until the program listens. */
  #one(kid: number, to: number): number[] {
    return this.#looksAfter(kid, to) ? [to] : []
  }

  /**
   * A message for the primary. All others get it too, except for pm2's 'ready', which is meant for
   * the process manager.
   */
  #all(kid: number, data: unknown): number[] {
    const primary = this.#primaryFor(kid)
    const isPlain = data !== 'ready'
    return [...this.#channels.keys()].filter(
      (other) =>
        (other === primary?.number && this.#primaries.has(other)) ||
        (isPlain && other !== kid && this.#listeners.has(other)),
    )
  }

  /** A canary and the pool each have their own primary. */
  #primaryFor(kid: number) {
    const { parent } = this.#server
    return parent && primaryOf(parent.state, this.#kid(kid)?.isCanary)
  }

  #looksAfter(primary: number, kid: number): boolean {
    return this.#primaryFor(kid)?.number === primary && this.#isMember(kid)
  }

  /** Whether the present primary looks after this kid: it is another one of the same generation. */
  #isMember(kid: number): boolean {
    const primary = this.#primaryFor(kid)
    const record = this.#kid(kid)
    return record !== undefined && record !== primary && record.generation === primary?.generation
  }

  #kid(number: number) {
    return this.#server.parent?.state.kids.get(number)
  }

  #warn(kid: number, data: unknown): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const text = JSON.stringify(data) ?? ''
    const start = text.length > shown ? `${text.slice(0, shown)}...` : text
    this.#server.log.warn(`kid ${kid} sends messages by process.send that nobody takes: ${start}`)
  }
}

function memberAddressOf(address: SocketAddress | undefined): Address {
  if (address === undefined) return { address: '::', port: 0, addressType: 6 }
  if (address.kind === 'unix') return { address: address.path, port: -1, addressType: -1 }
  const { host, port } = address
  return { address: host, port, addressType: host.includes(':') ? 6 : 4 }
}
