/** Messaging between the program that runs a server and its kids. One instance per server. */

import type { Duplex } from 'node:stream'
import type { ToldEffect } from '../../../core/events.js'
import { UsageError } from '../../../errors.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import type { OpenPipe } from '../../../parent/kids/spawn/pipes.js'
import type { WantedKid } from '../../../parent/kids/spawn/wanted-kid.js'
import { Tally } from '../../../parent/kids/tally.js'
import type { Attached, Handover } from '../../../parent/loop/attached.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import type { Channel, ChannelTraffic } from '../ipc/channel.js'
import { ChannelError } from '../ipc/errors.js'
import { type Data, encodeFrame, type Frame } from '../ipc/frames.js'
import { lostType } from '../lost-messages.js'
import type { Answers, KidAnswerer, MessagesOfServer } from '../offered.js'
import { storeType } from '../store.js'
import { pipesForMessages } from './kid-messages.js'
import { Store } from './store.js'
import { inheritStore, leaveStore } from './store-handover.js'

export class ServerMessages implements Attached, MessagesOfServer {
  /** The store behind `kid.store`. */
  readonly store = new Store()
  /** Called for each kid that gets a channel. */
  readonly onConnected: ((kid: number, channel: Channel) => void)[] = []
  /**
   * Lets another feature forward a relay frame to selected kids. Returns false to broadcast it to
   * all.
   */
  relay: (kid: number, frame: Frame) => boolean = () => false
  readonly #server: Preforker
  readonly #channels = new Map<number, Channel>()
  /** The total traffic of all closed channels. */
  #past = sumOf([])
  readonly #answerers = new Map<string, KidAnswerer>()
  readonly #lost = new Tally((lost) => {
    this.#server.log.warn(
      { lost },
      `${lost} messages to kids were lost: the kids are not reading them`,
    )
  })
  readonly #unread = new Tally((lost) => {
    const why = 'the kids sent faster than the parent could receive, and did not wait for drained()'
    this.#server.log.warn({ lost }, `${lost} messages from kids were lost: ${why}`)
  })

  constructor(server: Preforker) {
    this.#server = server
    this.#answerers.set(storeType, ({ data }) => this.store.answer(data))
    this.#answerers.set(lostType, ({ kid, data }) => this.#takeLosses(kid, data))
  }

  /**
   * Inherits the old parent's store as late as possible, to miss few writes, but before the first
   * kid starts.
   */
  async open(handover: Handover | undefined): Promise<void> {
    const socketFd = handover?.takeSocket()
    const lost = socketFd === undefined ? 0 : await inheritStore(this.store, socketFd)
    if (lost > 0) this.#server.log.warn(`values of kid.store that could not be taken over: ${lost}`)
  }

  leave(heir: Duplex, ready: () => Promise<void>): Promise<void> {
    return leaveStore(this.store, heir, ready)
  }

  forKid({ options, numbers }: WantedKid, _: unknown, open: OpenPipe): KidPart | undefined {
    if (options.messages === 'off') return undefined
    const kid = numbers.number
    return pipesForMessages(
      open,
      (channel) => this.#connect(kid, channel),
      (detail) => this.#server.parent?.tell({ type: 'broke', kid, reason: 'bad message', detail }),
    )
  }

  hear(news: ToldEffect): void {
    if (news.type !== 'stopped') return
    // Flush now, because the log is about to be closed.
    this.#lost.flush()
    this.#unread.flush()
  }

  /** The open channels by kid number. */
  get channels(): ReadonlyMap<number, Channel> {
    return this.#channels
  }

  /** Sets up the channel of a newly spawned kid. */
  #connect(kid: number, channel: Channel): void {
    this.#channels.set(kid, channel)
    channel.onAny((data, type) => {
      this.#server.announcer.emit('message', { kid, type, data })
    })
    channel.onDropped(() => this.#lost.add(1))
    for (const listener of this.onConnected) listener(kid, channel)
    channel.relay = (frame) => {
      // Relaying through the parent gives all kids the same order of broadcasts.
      if (!this.relay(kid, frame)) this.#writeAll([frame.forwarded as Buffer])
    }
    for (const [type, answerer] of this.#answerers) answerWith(channel, kid, type, answerer)
    const forget = () => {
      this.#channels.delete(kid)
      this.#past = sumOf([this.#past, { ...channel.traffic, waiting: 0 }])
    }
    channel.closed.then(forget, forget)
  }

  /** See `Preforker.send`. */
  send(kid: number, type: string, data: Data): boolean {
    this.#refuseIfOff()
    const frame = encodeFrame('message', type, 0, data)
    return this.#channels.get(kid)?.sendFrame(frame) === true
  }

  /** See `Preforker.broadcast`. */
  broadcast(type: string, data: Data): boolean {
    this.#refuseIfOff()
    return this.#writeAll(encodeFrame('message', type, 0, data))
  }

  /** See `Preforker.ask`. */
  async ask(kid: number, type: string, data: Data, options?: { timeout?: number }): Promise<Data> {
    this.#refuseIfOff()
    const channel = this.#channels.get(kid)
    if (channel === undefined) throw new ChannelError('CLOSED', `there is no kid ${kid}`)
    return channel.ask(type, data, options)
  }

  /** See `Preforker.askAll`. */
  async askAll(type: string, data: Data, options?: { timeout?: number }): Promise<Answers> {
    const answers = new Map<number, Data>()
    const missing: number[] = []
    const ask = async (kid: number) => {
      try {
        answers.set(kid, await this.ask(kid, type, data, options))
      } catch (error) {
        if (!(error instanceof ChannelError) || error.code === 'TOO_LONG') throw error
        missing.push(kid)
      }
    }
    this.#refuseIfOff()
    const kids = [...(this.#server.parent?.state.kids.values() ?? [])]
    const upKids = kids.filter(({ slots }) => slots > 0)
    await Promise.all(upKids.map(({ number }) => ask(number)))
    return { answers, missing }
  }

  /** See `Preforker.answer`. */
  answer(type: string, answerer: KidAnswerer): void {
    this.#answerers.set(type, answerer)
    for (const [kid, channel] of this.#channels) answerWith(channel, kid, type, answerer)
  }

  /**
   * The total traffic with all kids since startup, including exited ones; undefined without the
   * `messages` option.
   */
  get traffic(): ChannelTraffic | undefined {
    if (this.#server.options.messages === 'off') return undefined
    return sumOf([this.#past, ...[...this.#channels.values()].map(({ traffic }) => traffic)])
  }

  /** Records a kid's report of dropped messages, which the parent cannot observe itself. */
  #takeLosses(kid: number, lost: Data): void {
    if (!Number.isSafeInteger(lost) || Number(lost) < 1)
      throw new TypeError('invalid message count')
    this.#channels.get(kid)?.addDropped(Number(lost))
    this.#unread.add(Number(lost))
  }

  #writeAll(frame: readonly Buffer[]): boolean {
    const channels = [...this.#channels.values()]
    return channels.map((channel) => channel.sendFrame(frame)).every(Boolean)
  }

  #refuseIfOff(): void {
    if (this.#server.options.messages === 'off')
      throw new UsageError('messages are disabled: start the server with messages on')
  }
}

function answerWith(channel: Channel, kid: number, type: string, answerer: KidAnswerer): void {
  channel.answer(type, (data) => answerer({ kid, type, data }))
}

function sumOf(all: readonly ChannelTraffic[]): ChannelTraffic {
  const sum = (of: (traffic: ChannelTraffic) => number) =>
    all.reduce((total, each) => total + of(each), 0)
  const way = (name: 'received' | 'sent') => ({
    messages: sum((each) => each[name].messages),
    bytes: sum((each) => each[name].bytes),
  })
  return {
    received: way('received'),
    sent: way('sent'),
    waiting: sum(({ waiting }) => waiting),
    dropped: sum(({ dropped }) => dropped),
  }
}
