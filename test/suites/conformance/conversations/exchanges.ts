/** What clients do, what servers do, and which conversations the two make with each way to serve. */

import { createHash } from 'node:crypto'
import {
  hasFlag,
  isSharedDrain,
  type Protocol,
  type Setting,
  sharedDrains,
  type Transport,
  type Way,
  ways,
} from './ways.js'

/** Past the linger of 2 s, and past the other short timers. */
const briefMs = 8_000
/** Past the timers of 30 s. */
export const longMs = 36_000

/** A client. Without any of these, it sends its request and reads the answer as fast as it can. */
export interface Behavior {
  /** Reads 40 kB/s for this long. */
  readonly slowReadMs?: number
  /** Spreads its upload over this time. */
  readonly slowWriteMs?: number
  /** A pause after the first bytes. If the server has a timeout, it lasts until that expires. */
  readonly readPauseMs?: number
  readonly writePauseMs?: number
  /** Reads nothing until this long after the reload, as a slow reader with a large buffer seems to. */
  readonly stallMs?: number
  /** Sends a FIN with its request, or a GOAWAY in HTTP/2. */
  readonly halfCloses?: true
  /** Sends a line feed, or a PING in HTTP/2, this long after the answer began. */
  readonly lateByteMs?: number
  readonly resets?: 'reading' | 'writing'
  /** Further requests on the same HTTP/2 connection. */
  readonly extraStreams?: number
}

// biome-ignore format: one row a line
const clients = {
  'is fast': {},
  'lags': { slowReadMs: briefMs },
  'reads slowly': { slowReadMs: longMs },
  'pauses reading': { readPauseMs: longMs },
  'pauses for over a minute': { readPauseMs: 66_000 },
  'writes slowly': { slowWriteMs: briefMs },
  'trickles': { slowWriteMs: longMs },
  'pauses writing': { writePauseMs: longMs },
  'half-closes': { halfCloses: true },
  'half-closes and reads slowly': { halfCloses: true, slowReadMs: longMs },
  'sends a late byte': { slowReadMs: briefMs, lateByteMs: 5_000 },
  'stalls and sends a late byte': { stallMs: 13_000, lateByteMs: 12_000 },
  'reads slowly until the drain is over': { slowReadMs: 1 },
  'stalls until the drain is over': { stallMs: 1 },
  'sends a very late byte': { slowReadMs: longMs, lateByteMs: 34_000 },
  'resets while reading': { resets: 'reading' },
  'resets while writing': { resets: 'writing' },
  'resets with queued streams': { resets: 'reading', extraStreams: 2 },
} satisfies Record<string, Behavior>

/** A request, and what the server does with it. `served/respond.js` carries it out. */
export interface Exchange {
  /** In bytes. The seed adds up to a tenth. */
  readonly upload?: number
  readonly answer?: number
  /** Reading the upload takes this long. */
  readonly readMs?: number
  readonly readsAfterMs?: number
  readonly ignoresUpload?: true
  /** Answers in the middle of the upload, and reads on. */
  readonly answersEarly?: true
  /** The default is a single `end(answer)`. */
  readonly send?: 'halves' | 'one buffer' | 'pipe' | 'pipe, then end' | 'pipeline' | 'timer'
  /** A silence before or in the middle of the answer. */
  readonly quietMs?: number
  /** What happens instead of the second half. */
  readonly failure?: 'throw' | 'exit' | 'kill'
  readonly method?: 'HEAD'
  readonly status?: 204
  readonly trailer?: string
  readonly setting?: Setting
}

/** More than the kernel's buffers and a slow reader take. */
const large = 6_000_000
/** The same for a Unix socket, and for the default window of HTTP/2. */
const largeForSmallBuffers = 2_200_000
/** The kernel takes this at once over TCP, so the server is done long before a slow reader. */
const medium = 1_000_000
/** Fits in the receiver's buffer, so a FIN arrives before the app has read anything. */
const small = 50_000

// biome-ignore format: one row a line
const exchanges: readonly (readonly [string, Exchange, readonly (keyof typeof clients)[]])[] = [
  ['a large answer', { answer: large }, ['reads slowly', 'pauses reading', 'pauses for over a minute', 'half-closes and reads slowly', 'resets while reading']],
  ['an answer that the kernel holds', { answer: medium }, ['is fast', 'half-closes', 'sends a late byte']],
  ['a longer answer that the kernel holds', { answer: largeForSmallBuffers }, ['sends a very late byte']],
  ['a piped answer', { answer: large, send: 'pipe' }, ['half-closes and reads slowly', 'resets while reading']],
  ['an answer from one buffer', { answer: 4 * small, send: 'one buffer' }, ['is fast', 'half-closes']],
  ['an answer from pipeline()', { answer: small, send: 'pipeline' }, ['is fast', 'half-closes']],
  ['a silence in the answer', { answer: small, send: 'halves', quietMs: longMs }, ['is fast', 'half-closes']],
  ['a last line after a quiet pipe', { answer: small, send: 'pipe, then end', quietMs: longMs }, ['half-closes']],
  ['an upload', { upload: 4 * small }, ['is fast', 'half-closes', 'writes slowly', 'trickles', 'pauses writing', 'resets while writing']],
  ['a slow consumer', { upload: medium / 2, readMs: longMs + 6_000 }, ['is fast', 'half-closes']],
  ['a late consumer', { upload: small, readsAfterMs: longMs }, ['half-closes']],
  ['a late consumer of much', { upload: medium, readsAfterMs: longMs }, ['is fast']],
  ['an early answer', { upload: small, answersEarly: true }, ['writes slowly', 'trickles']],
  ['an ignored upload', { upload: 2 * small, answer: medium, ignoresUpload: true }, ['is fast', 'lags']],
  ['HEAD', { method: 'HEAD' }, ['is fast', 'half-closes']],
  ['204', { status: 204 }, ['is fast', 'half-closes']],
  ['trailers', { answer: medium, send: 'halves', trailer: 'last' }, ['is fast', 'lags']],
  ['a throw', { answer: medium, send: 'halves', failure: 'throw' }, ['is fast', 'lags']],
  ['an exit', { setting: 'crash', answer: small, send: 'halves', failure: 'exit' }, ['is fast']],
  ['a kill', { setting: 'crash', answer: small, send: 'halves', failure: 'kill' }, ['is fast']],
  ['a reload in a large answer', { setting: 'reload', answer: large }, ['lags']],
  ['a reload while the kernel holds the answer', { setting: 'reload', answer: medium }, ['lags', 'sends a late byte', 'stalls and sends a late byte']],
  ['a reload in an upload', { setting: 'reload', upload: small }, ['writes slowly']],
  ['a reload before an early answer', { setting: 'reload', upload: small, answersEarly: true }, ['writes slowly']],
  ...sharedDrains.map((setting) => [`a ${setting}`, { setting, answer: 1.5 * medium }, ['reads slowly until the drain is over', 'stalls until the drain is over']] as const),
  ['a timeout in the answer', { setting: 'connectionTimeout', answer: small, send: 'halves', quietMs: 20_000 }, ['is fast']],
  ['a timeout in a quiet pipe', { setting: 'connectionTimeout', send: 'pipe, then end', quietMs: 20_000 }, ['half-closes']],
  ['an answer after the timeout', { setting: 'connectionTimeout', send: 'timer', quietMs: 12_000 }, ['is fast']],
  ['a busy slot', { setting: 'one slot', answer: small, send: 'halves', quietMs: 2_000 }, ['resets with queued streams']],
]

/** An exchange with the sizes that a seed gives it. */
export interface Plan extends Exchange {
  readonly seed: number
  readonly upload: number
  readonly answer: number
  readonly pieceSize: number
  readonly setting: Setting
}

export interface Conversation {
  /** Such as "net app, raw over TLS: an upload, client half-closes". */
  readonly name: string
  readonly wayName: string
  readonly way: Way
  readonly protocol: Protocol
  readonly transport: Transport
  readonly plan: Plan
  readonly client: Behavior
}

export const isHttp2 = ({ protocol }: Conversation): boolean => protocol.endsWith('HTTP/2')
const isHttp = ({ protocol }: Conversation): boolean => protocol.includes('HTTP')
const hasSmallBuffers = ({ protocol, transport }: Pick<Conversation, 'protocol' | 'transport'>) =>
  transport === 'Unix' || protocol === 'HTTP/2'

/** The combinations that do not exist, show nothing, or are a race even under plain Node.js. */
// biome-ignore format: one row a line
const omissions: Readonly<Record<string, (conversation: Conversation) => unknown>> = {
  'only HTTP has these': (c) => (c.plan.method || c.plan.status || c.plan.send === 'timer') && !isHttp(c),
  'trailers need chunks or frames': (c) => c.plan.trailer && c.protocol !== 'HTTP/1.1' && !isHttp2(c),
  'only HTTP/2 queues streams': (c) => c.client.extraStreams && !isHttp2(c),
  'blocking code has no streams': ({ way, plan }) => way.isSynchronous && plan.send?.startsWith('pipe'),
  'only apps have no timeout at all': ({ way, client }) => way.file !== 'app' && (client.readPauseMs ?? 0) > longMs,
  'requestTimeout is a fixed limit': ({ way, client }) => way.hasTimeouts && hasFlag(way, '--protocol') && client.slowWriteMs === longMs,
  'ending the response ends the request': ({ protocol, way, plan }) => plan.answersEarly && (protocol === 'HTTP/1.0' || way.serve === 'scgi'),
  'a FIN races with an answer that is not sent at once': ({ way, plan, client }) =>
    way.endsAtFin && client.halfCloses && plan.send && !(way.serve === 'callbacks' && /^pipe\b/.test(plan.send)),
  'a FIN aborts an HTTP/1 request whose body is unread': (c) => c.client.halfCloses && c.plan.upload > 0 && isHttp(c) && !isHttp2(c),
  'Node.js closes without lingering': ({ way, protocol, plan, client }) =>
    way.file === 'app' && protocol === 'HTTP/1.0' && (client.lateByteMs || plan.ignoresUpload),
  'Node.js closes an idle connection without lingering': (c) => c.way.file === 'app' && c.protocol === 'HTTP/1.1' && c.client.stallMs && c.client.lateByteMs,
  'with small buffers, the answer is not finished before the drain': (c) => isSharedDrain(c.plan.setting) && hasSmallBuffers(c),
  'as under Node.js, a raw TLS socket of an app is open until its client closes': (c) => isSharedDrain(c.plan.setting) && c.way.file === 'app' && c.protocol === 'raw' && c.transport === 'TLS',
  'Node.js never closes a TLS socket with unread input': (c) => c.way.file === 'app' && c.protocol === 'raw' && c.transport === 'TLS' && c.plan.ignoresUpload,
  'nothing is promised after a crash': ({ way, plan }) => plan.setting === 'crash' && !hasFlag(way, '--protocol') && !hasFlag(way, '--reset-on-failure'),
  'PROXY only changes how a connection begins': ({ way, plan }) => plan.setting !== 'steady' && hasFlag(way, '--proxy-protocol'),
  'connectionTimeout counts requests in apps with HTTP': (c) => c.plan.setting === 'connectionTimeout' && c.way.file === 'app' && !isHttp(c),
}

function planFor(exchange: Exchange, seed: number, name: string, maxAnswer: number): Plan {
  const random = createHash('sha1').update(`${seed} ${name}`).digest()
  const vary = (size: number, at: number) => Math.round(size * (1 + random.readUInt8(at) / 2_560))
  return {
    setting: 'steady',
    ...exchange,
    seed: random.readUInt16BE(0),
    upload: vary(exchange.upload ?? 0, 2),
    answer: vary(Math.min(exchange.answer ?? 1_000, maxAnswer), 3),
    pieceSize: 4_096 + (random.readUInt16BE(4) % 28_000),
  }
}

/** All conversations. Each depends only on the seed and on its own name. */
export function listConversations(seed: number): Conversation[] {
  const all = Object.entries(ways).flatMap(([wayName, way]) =>
    way.links.flatMap(([protocol, transport]) =>
      exchanges.flatMap(([title, exchange, clientNames]) =>
        clientNames.map((clientName): Conversation => {
          const name = `${wayName}, ${protocol} over ${transport}: ${title}, client ${clientName}`
          const maxAnswer = hasSmallBuffers({ protocol, transport }) ? largeForSmallBuffers : large
          const plan = planFor(exchange, seed, name, maxAnswer)
          return { name, wayName, way, protocol, transport, plan, client: clients[clientName] }
        }),
      ),
    ),
  )
  return all.filter((each) => !Object.values(omissions).some((applies) => applies(each)))
}

/** Every conversation over TCP, and a seeded quarter of the others, which halves the CPU time. */
export function sampleConversations(seed: number): Conversation[] {
  return listConversations(seed).filter(
    ({ transport, plan }) => transport === 'TCP' || plan.seed % 4 === 0,
  )
}
