/**
 * Streams a server's events as server-sent events. Retains recent ones, so that a client that
 * reconnects misses nothing.
 */

import type { ServerResponse } from 'node:http'
import { Tally } from '../../../parent/kids/tally.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import type { ClientCounts } from '../door.js'
import type { Asked, Stream } from '../resource.js'
import { Refusal } from '../resource.js'

/** Events that are retained. None of them occurs per connection. */
const rare = [
  'ready',
  'spawn',
  'idle',
  'kill',
  'gone',
  'lost',
  'reload',
  'reloadFailed',
  'stop',
] as const
/**
 * All retained kinds. Overloads are merged as in the log, not passed on as the library emits them:
 * see `StatusCollector`.
 */
const keptKinds: readonly string[] = [...rare, 'overload', 'shed']
/**
 * Per-connection events. They are sent only to subscribers that request them, and are not retained.
 */
const frequent = ['order', 'done', 'cut', 'skip'] as const
const allKinds: readonly string[] = [...keptKinds, ...frequent]

const mostKept = 512
/**
 * The newest events are retained whatever their kind, so reconnecting clients miss none of them.
 */
const mostRecent = 256
/** A subscriber that leaves more than this unread is dropped. */
const mostUnread = 1_048_576
/** How often a subscriber gets a heartbeat, even if nothing happens. */
const beatEvery = 15_000

/** An event as it is sent to subscribers. */
interface Entry {
  /**
   * Greater than the id of every earlier event, even from an earlier server on the same address.
   */
  readonly id: number
  readonly kind: string
  readonly told: { readonly at: number; readonly kid?: number; readonly code?: number | null }
}

interface Subscriber {
  readonly response: ServerResponse
  readonly full: boolean
  /** Filters by kind and by kid. Undefined means all retained kinds, or all kids. */
  readonly kinds: readonly string[] | undefined
  readonly kids: readonly number[] | undefined
}

export class Feed {
  readonly #counts: ClientCounts
  readonly #kept: Entry[] = []
  readonly #subscribers = new Set<Subscriber>()
  /** Listens to exactly those per-connection events that some subscriber currently wants. */
  readonly #listen: () => void
  readonly #sheds: Tally[] = []
  /**
   * A new server starts above its predecessor's ids, because a server uses less than one id per
   * microsecond.
   */
  #lastId = Date.now() * 1_000

  constructor(server: Preforker, counts: ClientCounts) {
    this.#counts = counts
    for (const kind of rare) server.on(kind, (told: object = {}) => this.add(kind, told))
    // Shed events may occur in every turn, so they are aggregated.
    server.on('shed', ({ listener, count }) => {
      this.#sheds[listener] ??= new Tally((sum) => this.add('shed', { listener, count: sum }))
      this.#sheds[listener].add(count)
    })
    const tellers = frequent.map(
      (kind) => [kind, (told: object) => this.#tell(this.#entry(kind, told))] as const,
    )
    this.#listen = () => {
      for (const [kind, tell] of tellers) {
        server.off(kind, tell)
        if ([...this.#subscribers].some(({ kinds }) => kinds?.includes(kind))) server.on(kind, tell)
      }
    }
  }

  /** Retains an event and sends it to the subscribers. */
  add(kind: string, told: object): void {
    const entry = this.#entry(kind, told)
    this.#kept.push(entry)
    if (this.#kept.length > mostKept) this.#forget()
    this.#tell(entry)
  }

  /**
   * Evicts routine kid starts and exits first. There are many, and they would push out the
   * failures.
   */
  #forget(): void {
    const older = this.#kept.slice(0, -mostRecent)
    this.#kept.splice(Math.max(0, older.findIndex(isUsual)), 1)
  }

  /** Subscribes a client to all retained kinds, or to the kinds and kids in its query. */
  subscribe({ query, full, lastEventId }: Asked): Stream {
    const kinds = listed(query, 'kind')
    const unknown = kinds?.find((kind) => !allKinds.includes(kind))
    if (unknown !== undefined) {
      throw new Refusal(
        400,
        `unknown event kind ${unknown}; expected one of ${allKinds.join(', ')}`,
      )
    }
    const kids = listed(query, 'kid')?.map(Number)
    // Browsers send Last-Event-ID by themselves; other clients may use ?after. With neither, only
    // new events are sent.
    const last = Number(lastEventId ?? query.get('after') ?? Number.NaN)
    return { stream: (response) => this.#begin({ response, full, kinds, kids }, last) }
  }

  /** Ends all streams. */
  close(): void {
    // The array has holes for listeners that have shed nothing.
    for (const tally of this.#sheds) tally?.flush()
    for (const { response } of this.#subscribers) response.end()
  }

  #begin(subscriber: Subscriber, last: number): void {
    const { response } = subscriber
    response.writeHead(200, {
      'Content-Type': 'text/event-stream',
      'Cache-Control': 'no-store',
      // Close the connection when the stream ends.
      Connection: 'close',
      'X-Content-Type-Options': 'nosniff',
    })
    response.write(': events of preforkd\n\n')
    for (const entry of this.#kept) if (entry.id > last) this.#send(subscriber, entry)
    this.#subscribers.add(subscriber)
    this.#listen()
    const beat = setInterval(() => response.write(':\n\n'), beatEvery).unref()
    response.once('close', () => {
      clearInterval(beat)
      this.#subscribers.delete(subscriber)
      this.#listen()
    })
  }

  #entry(kind: string, told: object): Entry {
    const { type: _, ...rest } = told as { type?: string }
    return { id: ++this.#lastId, kind, told: { at: Date.now(), ...rest } }
  }

  #tell(entry: Entry): void {
    for (const subscriber of this.#subscribers) this.#send(subscriber, entry)
  }

  #send({ response, full, kinds = keptKinds, kids }: Subscriber, entry: Entry): void {
    const { id, kind, told } = entry
    if (!kinds.includes(kind) || kids?.some((kid) => kid === told.kid) === false) return
    response.write(`id: ${id}\nevent: ${kind}\ndata: ${JSON.stringify(dataOf(entry, full))}\n\n`)
    if (response.writableLength <= mostUnread) return
    this.#counts.dropped++
    response.destroy()
  }
}

/** Whether the event is part of every kid's normal lifecycle. */
function isUsual({ kind, told }: Entry): boolean {
  return kind === 'spawn' || kind === 'idle' || (kind === 'gone' && told.code === 0)
}

/**
 * An event's JSON data. Untrusted clients learn what happened, but not what the server or its
 * clients were doing.
 */
function dataOf({ id, kind, told }: Entry, full: boolean): object {
  if (full) return { id, kind, ...told }
  const {
    pid: _,
    detail: __,
    label: ___,
    stack: ____,
    reason,
    ...rest
  } = told as Record<string, unknown>
  return { id, kind, ...rest, ...(kind === 'kill' ? { reason } : {}) }
}

/** The values of a query parameter that may be repeated or comma-separated. */
function listed(query: URLSearchParams, name: string): string[] | undefined {
  const given = query.getAll(name).flatMap((text) => text.split(','))
  return given.length === 0 ? undefined : given
}
