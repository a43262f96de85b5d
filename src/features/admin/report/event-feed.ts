/**
 * Streams a server's events as server-sent events. Retains recent ones, so that a client that
 * reconnects misses nothing.
 */

import type { ServerResponse } from 'node:http'
import { ThrottledCounter } from '../../../parent/kids/throttled-counter.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import type { ClientCounts } from '../acceptor.js'
import { type AdminRequest, HttpError, type StreamResponse } from '../route.js'
import { pickFields } from './pick-fields.js'

/** Events that are retained. None of them occurs per connection. */
const lifecycleEventKinds = ['ready', 'spawn', 'idle', 'kill', 'gone', 'lost', 'stop'] as const
/**
 * All retained kinds. Overloads are merged as in the log, not passed on as the library emits them:
 * see `StatusCollector`.
 */
const retainedEventKinds: readonly string[] = [
  ...lifecycleEventKinds,
  'reload',
  'reloadFailed',
  'upgrade',
  'overload',
  'shed',
]
/**
 * These are sent only to subscribers that request them, and are not retained: the per-connection
 * events, and `slowStart`, which is for a command that is waiting.
 */
const optInEventKinds = ['order', 'done', 'cut', 'skip', 'slowStart'] as const
const allEventKinds: readonly string[] = [...retainedEventKinds, ...optInEventKinds]

/** The fields that untrusted clients see beside `id`, `kind` and `at`. Any other is private. */
const publicEventFields: Readonly<Record<string, Readonly<Record<string, true>>>> = {
  spawn: { kid: true },
  idle: { kid: true },
  kill: { kid: true, reason: true },
  gone: { kid: true, code: true, signal: true },
  lost: { kid: true, lost: true, idle: true, unanswered: true },
  reload: { generation: true, isRollback: true, isAfterUpgrade: true },
  reloadFailed: { isCanceled: true, isAfterUpgrade: true },
  upgrade: { state: true },
  overload: { on: true },
  shed: { listener: true, count: true },
  order: { kid: true, seq: true, listener: true, count: true, isStanding: true, forQueue: true },
  done: { kid: true, count: true },
  cut: { kid: true, count: true },
  skip: { kid: true, count: true },
  slowStart: { kid: true },
}

const maxRetainedEvents = 512
/**
 * The newest events are retained whatever their kind, so reconnecting clients miss none of them.
 */
const minRetainedRecentEvents = 256
/** A subscriber that leaves more than this unread is dropped. */
const maxUnreadBytes = 1_048_576
/** How often a subscriber gets a heartbeat, even if nothing happens. */
const heartbeatIntervalMs = 15_000

/** An event as it is sent to subscribers. */
interface FeedEvent {
  /**
   * Greater than the id of every earlier event, even from an earlier server on the same address.
   */
  readonly id: number
  readonly kind: string
  readonly payload: { readonly at: number; readonly kid?: number; readonly code?: number | null }
}

interface Subscriber {
  readonly response: ServerResponse
  readonly isTrusted: boolean
  /** Filters by kind and by kid. Undefined means all retained kinds, or all kids. */
  readonly kindFilter: readonly string[] | undefined
  readonly kidFilter: readonly number[] | undefined
}

export class EventFeed {
  readonly #clientCounts: ClientCounts
  readonly #retainedEvents: FeedEvent[] = []
  readonly #subscribers = new Set<Subscriber>()
  /** Listens to exactly those opt-in events that some subscriber currently wants. */
  readonly #updateListeners: () => void
  readonly #shedCounters: ThrottledCounter[] = []
  /**
   * A new server starts above its predecessor's ids, because a server uses less than one id per
   * microsecond.
   */
  #lastId = Date.now() * 1_000

  constructor(server: Pick<ServerView, 'on' | 'off' | 'reloadKind'>, counts: ClientCounts) {
    this.#clientCounts = counts
    for (const kind of lifecycleEventKinds)
      server.on(kind, (payload: object = {}) => this.add(kind, payload))
    for (const kind of ['reload', 'reloadFailed'] as const)
      server.on(kind, (payload: object) =>
        this.add(kind, {
          ...payload,
          ...(server.reloadKind === 'rollback' && kind === 'reload' && { isRollback: true }),
          ...(server.reloadKind === 'restore' && { isAfterUpgrade: true }),
        }),
      )
    // Shed events may occur in every turn, so they are aggregated.
    server.on('shed', ({ listener, count }) => {
      this.#shedCounters[listener] ??= new ThrottledCounter((sum) =>
        this.add('shed', { listener, count: sum }),
      )
      this.#shedCounters[listener].add(count)
    })
    const forwarders = optInEventKinds.map(
      (kind) =>
        [kind, (payload: object) => this.#broadcast(this.#createEvent(kind, payload))] as const,
    )
    this.#updateListeners = () => {
      for (const [kind, forward] of forwarders) {
        server.off(kind, forward)
        if ([...this.#subscribers].some(({ kindFilter }) => kindFilter?.includes(kind)))
          server.on(kind, forward)
      }
    }
  }

  /** Retains an event and sends it to the subscribers. */
  add(kind: string, payload: object): void {
    const entry = this.#createEvent(kind, payload)
    this.#retainedEvents.push(entry)
    if (this.#retainedEvents.length > maxRetainedEvents) this.#evictOneEvent()
    this.#broadcast(entry)
  }

  /**
   * Evicts routine kid starts and exits first. There are many, and they would push out the
   * failures.
   */
  #evictOneEvent(): void {
    const olderEvents = this.#retainedEvents.slice(0, -minRetainedRecentEvents)
    this.#retainedEvents.splice(Math.max(0, olderEvents.findIndex(isRoutineEvent)), 1)
  }

  /** Subscribes a client to all retained kinds, or to the kinds and kids in its query. */
  subscribe({ query, isTrusted, lastEventId }: AdminRequest): StreamResponse {
    const kindFilter = parseQueryList(query, 'kind')
    const unknownKind = kindFilter?.find((kind) => !allEventKinds.includes(kind))
    if (unknownKind !== undefined) {
      throw new HttpError(
        400,
        `unknown event kind ${unknownKind}; expected one of ${allEventKinds.join(', ')}`,
      )
    }
    const kidFilter = parseQueryList(query, 'kid')?.map(Number)
    // Browsers send Last-Event-ID by themselves; other clients may use ?after. With neither, only
    // new events are sent.
    const afterId = Number(lastEventId ?? query.get('after') ?? Number.NaN)
    return {
      stream: (response) =>
        this.#startStream({ response, isTrusted, kindFilter, kidFilter }, afterId),
    }
  }

  /** Ends all streams. */
  close(): void {
    // The array has holes for listeners that have shed nothing.
    for (const tally of this.#shedCounters) tally?.flush()
    for (const { response } of this.#subscribers) response.end()
  }

  #startStream(subscriber: Subscriber, afterId: number): void {
    const { response } = subscriber
    response.writeHead(200, {
      'Content-Type': 'text/event-stream',
      'Cache-Control': 'no-store',
      // Close the connection when the stream ends.
      Connection: 'close',
      'X-Content-Type-Options': 'nosniff',
    })
    response.write(': events of preforkd\n\n')
    for (const entry of this.#retainedEvents)
      if (entry.id > afterId) this.#sendToSubscriber(subscriber, entry)
    this.#subscribers.add(subscriber)
    this.#updateListeners()
    const heartbeat = setInterval(() => response.write(':\n\n'), heartbeatIntervalMs).unref()
    response.once('close', () => {
      clearInterval(heartbeat)
      this.#subscribers.delete(subscriber)
      this.#updateListeners()
    })
  }

  #createEvent(kind: string, payload: object): FeedEvent {
    return { id: ++this.#lastId, kind, payload: { at: Date.now(), ...payload } }
  }

  #broadcast(entry: FeedEvent): void {
    for (const subscriber of this.#subscribers) this.#sendToSubscriber(subscriber, entry)
  }

  #sendToSubscriber(
    { response, isTrusted, kindFilter = retainedEventKinds, kidFilter }: Subscriber,
    entry: FeedEvent,
  ): void {
    const { id, kind, payload } = entry
    if (!kindFilter.includes(kind) || kidFilter?.some((kid) => kid === payload.kid) === false)
      return
    response.write(
      `id: ${id}\nevent: ${kind}\ndata: ${JSON.stringify(eventData(entry, isTrusted))}\n\n`,
    )
    if (response.writableLength <= maxUnreadBytes) return
    this.#clientCounts.dropped++
    response.destroy()
  }
}

/** Whether the event is part of every kid's normal lifecycle. */
function isRoutineEvent({ kind, payload }: FeedEvent): boolean {
  return kind === 'spawn' || kind === 'idle' || (kind === 'gone' && payload.code === 0)
}

/** An event's JSON data. */
function eventData({ id, kind, payload }: FeedEvent, full: boolean): object {
  if (full) return { id, kind, ...payload }
  return { id, kind, ...pickFields(payload, { at: true, ...publicEventFields[kind] }) }
}

/** The values of a query parameter that may be repeated or comma-separated. */
function parseQueryList(query: URLSearchParams, name: string): string[] | undefined {
  const values = query.getAll(name).flatMap((text) => text.split(','))
  return values.length === 0 ? undefined : values
}
