/** The events of a server as a stream (server-sent events). Keeps recent ones, so that a client that comes back misses nothing. */

import type { ServerResponse } from 'node:http'
import { Tally } from '../../../parent/kids/tally.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import type { ClientCounts } from '../door.js'
import type { Asked, Stream } from '../resource.js'
import { Refusal } from '../resource.js'

/** Events that are kept. None of them comes for each connection. */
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
/** All that are kept. An overload is not told as the library emits it, but as the log does: see `Collected`. */
const keptKinds: readonly string[] = [...rare, 'overload', 'shed']
/** Events that come for each connection. They are sent to those who name them, and not kept. */
const frequent = ['order', 'done', 'cut', 'skip'] as const
const allKinds: readonly string[] = [...keptKinds, ...frequent]

/** How many events are kept. */
const mostKept = 512
/** How many of them, the newest, are kept whatever they are: clients that come back miss none of these. */
const mostRecent = 256
/** How many bytes a subscriber may leave unread. */
const mostUnread = 1_048_576
/** How often, in milliseconds, a subscriber hears that the server is there, even if nothing happens. */
const beatEvery = 15_000

/** An event as it is sent. */
interface Entry {
  /** Higher than that of every earlier event, even of an earlier server at the same address. */
  readonly id: number
  readonly kind: string
  readonly told: { readonly at: number; readonly kid?: number; readonly code?: number | null }
}

interface Subscriber {
  readonly response: ServerResponse
  readonly full: boolean
  /** The kinds and kids that it wants to hear of; undefined for all that are kept, and for all kids. */
  readonly kinds: readonly string[] | undefined
  readonly kids: readonly number[] | undefined
}

export class Feed {
  readonly #counts: ClientCounts
  readonly #kept: Entry[] = []
  readonly #subscribers = new Set<Subscriber>()
  /** Listens to those frequent kinds of events that somebody wants now, and to no others. */
  readonly #listen: () => void
  readonly #sheds: Tally[] = []
  /** A new server begins above the ids of the one before, because it has given out less than one a microsecond. */
  #lastId = Date.now() * 1_000

  constructor(server: Preforker, counts: ClientCounts) {
    this.#counts = counts
    for (const kind of rare) server.on(kind, (told: object = {}) => this.add(kind, told))
    // These may come in every turn.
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

  /** Adds an event that is kept. */
  add(kind: string, told: object): void {
    const entry = this.#entry(kind, told)
    this.#kept.push(entry)
    if (this.#kept.length > mostKept) this.#forget()
    this.#tell(entry)
  }

  /** Starts and ends of kids are forgotten first. There are many, and they would push out what went wrong. */
  #forget(): void {
    const older = this.#kept.slice(0, -mostRecent)
    this.#kept.splice(Math.max(0, older.findIndex(isUsual)), 1)
  }

  /** Subscribes a client: to all rare events, or to the kinds and kids that its query names. */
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
    // Browsers repeat the id by themselves. Others may put it into the query. Without one, they want what comes from now on.
    const last = Number(lastEventId ?? query.get('after') ?? Number.NaN)
    return { stream: (response) => this.#begin({ response, full, kinds, kids }, last) }
  }

  /** Ends all streams. */
  close(): void {
    // A listener that has shed nothing has none.
    for (const tally of this.#sheds) tally?.flush()
    for (const { response } of this.#subscribers) response.end()
  }

  #begin(subscriber: Subscriber, last: number): void {
    const { response } = subscriber
    response.writeHead(200, {
      'Content-Type': 'text/event-stream',
      'Cache-Control': 'no-store',
      // The connection ends with the stream.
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

/** Whether an event is one of those that every kid has in its life. */
function isUsual({ kind, told }: Entry): boolean {
  return kind === 'spawn' || kind === 'idle' || (kind === 'gone' && told.code === 0)
}

/** What an event tells. A stranger hears what happened, but not what the server or its clients were doing. */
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

/** The values of a parameter that may be given several times, or with commas. */
function listed(query: URLSearchParams, name: string): string[] | undefined {
  const given = query.getAll(name).flatMap((text) => text.split(','))
  return given.length === 0 ? undefined : given
}
