/** Messages between the server and its kids, and a store that kids share. */

import type { Duplex } from 'node:stream'
import { UsageError } from '../../../common/errors.js'
import type { ReportedEffect } from '../../../core/events.js'
import { hasBeenUp } from '../../../core/kids/ending.js'
import type { KidResource } from '../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../parent/kids/spawn/kid-spec.js'
import type { OpenPipe } from '../../../parent/kids/spawn/pipes.js'
import { ThrottledCounter } from '../../../parent/kids/throttled-counter.js'
import type { Handover, ParentFeature, ServerMessaging } from '../../../parent/loop/features.js'
import type {
  KidDetailStats,
  KidIdentity,
  ServerStats,
  StatusSource,
} from '../../../parent/reporting/feature-stats.js'
import type { Metric } from '../../../parent/reporting/metric-rows.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import type { Answers, ChannelTraffic, Data, KidAnswerer } from '../../../protocol/messaging.js'
import type { Channel } from './ipc/channel.js'
import type { ChannelEnds } from './ipc/channel-ends.js'
import { ChannelError } from './ipc/errors.js'
import { encodeFrame, type Frame } from './ipc/frames.js'
import { openMessagePipes } from './parent/message-pipes.js'
import { ParentLinks } from './parent/parent-links.js'
import { Store } from './parent/store.js'
import { inheritStore, sendStoreToNewParent } from './parent/store-handover.js'
import { trafficMetrics } from './parent/traffic-metrics.js'
import { appChannelLimits, lostMessagesType } from './protocol.js'

export class ServerMessages implements ParentFeature, ServerMessaging, StatusSource {
  /** The store behind `kid.store`. */
  readonly store = new Store()
  readonly otherParents = new ParentLinks(this.store, {
    onBroadcast: (frame) => this.#deliverBroadcast(undefined, frame),
    onDropped: () => this.#droppedToKids.add(1),
    onUnanswered: () => this.#unansweredRequests.add(1),
  })
  /** Called for each kid that gets a channel. */
  readonly onChannelOpened: ((kid: number, channel: Channel) => void)[] = []
  /**
   * Lets another feature forward a relay frame to selected kids. Returns false to broadcast it to
   * all. `kid` is undefined if the frame comes from another parent.
   */
  relayFrame: (kid: number | undefined, frame: Frame) => boolean = () => false
  readonly #server: ServerView
  readonly #channels = new Map<number, Channel>()
  /** The total traffic of all closed channels. */
  #closedChannelsTraffic = sumTraffic([])
  readonly #answerers = new Map<string, KidAnswerer>()
  readonly #droppedToKids = new ThrottledCounter((lost) => {
    this.#server.log.warn(
      { event: 'messages.to_kids_dropped', lost },
      `${lost} messages to kids were lost: they are not being read, or are too long`,
    )
  })
  readonly #droppedFromKids = new ThrottledCounter((lost) => {
    const reason =
      'the kids sent faster than the parent could receive, and did not wait for drained()'
    this.#server.log.warn(
      { event: 'messages.from_kids_dropped', lost },
      `${lost} messages from kids were lost: ${reason}`,
    )
  })
  readonly #unansweredRequests = new ThrottledCounter((count) => {
    this.#server.log.warn(
      { event: 'store.requests_unanswered' },
      `requests to kid.store that the new parent did not answer, so the old values were used: ${count}`,
    )
  })

  constructor(server: ServerView) {
    this.#server = server
    this.#answerers.set(lostMessagesType, ({ kid, data }) => this.#recordDroppedMessages(kid, data))
  }

  /** The server's log, for features that answer the kids' questions. */
  get log(): ServerView['log'] {
    return this.#server.log
  }

  /**
   * Inherits the old parent's store as late as possible, to miss few writes, but before the first
   * kid starts.
   */
  async open(handover: Handover | undefined): Promise<void> {
    const socketFd = handover?.takeSocket()
    if (socketFd === undefined) return
    const onLink = (ends: ChannelEnds) => this.otherParents.open('old', ends)
    const needsLink = this.#server.options.messages === 'on'
    const lostCount = await inheritStore(this.store, socketFd, needsLink ? onLink : undefined)
    if (lostCount > 0)
      this.#server.log.warn(
        { event: 'store.values_lost' },
        `values of kid.store that could not be taken over: ${lostCount}`,
      )
  }

  /** Sends the store once the new parent requests it and `ready` has settled. Never rejects. */
  sendToNewParent(socket: Duplex, ready: () => Promise<void>): Promise<void> {
    return sendStoreToNewParent(this.store, socket, ready, (ends) =>
      this.otherParents.open('new', ends),
    )
  }

  close(): Promise<void> {
    return this.otherParents.close()
  }

  createKidResource(
    { options, identifiers }: KidSpec,
    _: unknown,
    openPipe: OpenPipe,
  ): KidResource | undefined {
    if (options.messages === 'off') return undefined
    const kid = identifiers.number
    return openMessagePipes(
      openPipe,
      (channel) => this.#attachChannel(kid, channel),
      (detail) =>
        this.#server.parent?.dispatch({
          type: 'protocolViolation',
          kid,
          reason: 'bad message',
          detail,
        }),
      options.serves.kind === 'app' ? appChannelLimits : {},
    )
  }

  onEvent(event: ReportedEffect): void {
    if (event.type !== 'stopped') return
    // Flush now, because the log is about to be closed.
    this.#droppedToKids.flush()
    this.#droppedFromKids.flush()
    this.#unansweredRequests.flush()
  }

  /** The open channels by kid number. */
  get channels(): ReadonlyMap<number, Channel> {
    return this.#channels
  }

  /** Sets up the channel of a newly spawned kid. */
  #attachChannel(kid: number, channel: Channel): void {
    this.#channels.set(kid, channel)
    channel.onAny((data, type) => {
      this.#server.reporter.emit('message', { kid, type, data })
    })
    channel.onDropped(() => this.#droppedToKids.add(1))
    for (const listener of this.onChannelOpened) listener(kid, channel)
    // Relaying through the parent gives all its kids the same order of broadcasts.
    channel.relay = (frame) => this.#deliverBroadcast(kid, frame)
    this.otherParents.serveStore(channel)
    for (const [type, answerer] of this.#answerers) registerAnswerer(channel, kid, type, answerer)
    const onClosed = () => {
      this.#channels.delete(kid)
      this.#closedChannelsTraffic = sumTraffic([
        this.#closedChannelsTraffic,
        { ...channel.traffic, waiting: 0 },
      ])
    }
    channel.closed.then(onClosed, onClosed)
  }

  /** See `Preforker.send`. */
  send(kid: number, type: string, data: Data): boolean {
    this.#requireEnabled()
    const frame = encodeFrame('message', type, 0, data)
    return this.#channels.get(kid)?.sendFrame(frame) === true
  }

  /** See `Preforker.broadcast`. */
  broadcast(type: string, data: Data): boolean {
    this.#requireEnabled()
    const frame = encodeFrame('message', type, 0, data)
    return [...this.#channels.values()].map((channel) => channel.sendFrame(frame)).every(Boolean)
  }

  /** See `Preforker.ask`. */
  async ask(kid: number, type: string, data: Data, options?: { timeout?: number }): Promise<Data> {
    this.#requireEnabled()
    const channel = this.#channels.get(kid)
    if (channel === undefined) throw new ChannelError('CLOSED', `there is no kid ${kid}`)
    return channel.ask(type, data, options)
  }

  /** See `Preforker.askAll`. */
  async askAll(type: string, data: Data, options?: { timeout?: number }): Promise<Answers> {
    const answers = new Map<number, Data>()
    const missingKids: number[] = []
    const askKid = async (kid: number) => {
      try {
        answers.set(kid, await this.ask(kid, type, data, options))
      } catch (error) {
        if (!(error instanceof ChannelError) || error.code === 'TOO_LONG') throw error
        missingKids.push(kid)
      }
    }
    this.#requireEnabled()
    const kids = [...(this.#server.parent?.state.kids.values() ?? [])]
    const upKids = kids.filter(hasBeenUp)
    await Promise.all(upKids.map(({ number }) => askKid(number)))
    return { answers, missing: missingKids }
  }

  /** See `Preforker.answer`. */
  answer(type: string, answerer: KidAnswerer): void {
    this.#answerers.set(type, answerer)
    for (const [kid, channel] of this.#channels) registerAnswerer(channel, kid, type, answerer)
  }

  /**
   * The total traffic with all kids since startup, including exited ones; undefined without the
   * `messages` option.
   */
  get traffic(): ChannelTraffic | undefined {
    if (this.#server.options.messages === 'off') return undefined
    return sumTraffic([
      this.#closedChannelsTraffic,
      ...[...this.#channels.values()].map(({ traffic }) => traffic),
    ])
  }

  serverStats(): ServerStats {
    return { messages: this.traffic }
  }

  kidDetails({ number }: KidIdentity): KidDetailStats {
    return { messages: this.#channels.get(number)?.traffic }
  }

  metrics({ messages }: ServerStats): Metric[] {
    return messages === undefined ? [] : trafficMetrics(messages)
  }

  /** Records a kid's report of dropped messages, which the parent cannot observe itself. */
  #recordDroppedMessages(kid: number, lost: Data): void {
    if (!Number.isSafeInteger(lost) || Number(lost) < 1)
      throw new TypeError('invalid message count')
    this.#channels.get(kid)?.addDropped(Number(lost))
    this.#droppedFromKids.add(Number(lost))
  }

  #deliverBroadcast(sender: number | undefined, frame: Frame): void {
    if (this.relayFrame(sender, frame)) return
    if (sender !== undefined) this.otherParents.forward(frame)
    for (const channel of this.#channels.values()) {
      try {
        channel.sendFrame([frame.forwardableBytes as Buffer])
      } catch {
        // TOO_LONG: after a change from an app to a handler or back, the kids' limits differ.
        this.#droppedToKids.add(1)
      }
    }
  }

  #requireEnabled(): void {
    if (this.#server.options.messages === 'off')
      throw new UsageError('messages are disabled: start the server with messages on')
  }
}

function registerAnswerer(
  channel: Channel,
  kid: number,
  type: string,
  answerer: KidAnswerer,
): void {
  channel.answer(type, (data) => answerer({ kid, type, data }))
}

function sumTraffic(channelTraffic: readonly ChannelTraffic[]): ChannelTraffic {
  const sum = (select: (traffic: ChannelTraffic) => number) =>
    channelTraffic.reduce((total, each) => total + select(each), 0)
  const sumDirection = (name: 'received' | 'sent') => ({
    messages: sum((each) => each[name].messages),
    bytes: sum((each) => each[name].bytes),
  })
  return {
    received: sumDirection('received'),
    sent: sumDirection('sent'),
    waiting: sum(({ waiting }) => waiting),
    dropped: sum(({ dropped }) => dropped),
  }
}
