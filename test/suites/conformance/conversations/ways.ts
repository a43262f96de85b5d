/** The ways to serve, and the settings in which a server runs. */

export type Transport = 'TCP' | 'TLS' | 'Unix'
/** With a wide window, as browsers have, only TCP holds an HTTP/2 sender back. */
export type Protocol = 'raw' | 'SCGI' | 'HTTP/1.0' | 'HTTP/1.1' | 'HTTP/2' | 'wide HTTP/2'
export type Link = readonly [Protocol, Transport]

export interface Way {
  /** The file in `served`. */
  readonly file: 'app' | 'handler' | 'program'
  /** The variant in that file. */
  readonly serve?: string
  readonly flags?: string
  readonly links: readonly Link[]
  /** The server ends its side at the client's FIN, as Node.js does by default. */
  readonly endsAtFin?: true
  /** The code that answers uses blocking calls instead of streams. */
  readonly isSynchronous?: true
  /** A timer gives up on a client that stops reading or writing. */
  readonly hasTimeouts?: true
}

const over = (protocol: Protocol, ...transports: Transport[]): Link[] =>
  transports.map((transport) => [protocol, transport])

const raw = over('raw', 'TCP', 'TLS', 'Unix')
const rawTcp = over('raw', 'TCP')
const http1 = [...over('HTTP/1.1', 'TCP', 'TLS', 'Unix'), ...over('HTTP/1.0', 'TCP', 'TLS')]
const http2 = [...over('HTTP/2', 'TCP'), ...over('wide HTTP/2', 'TCP')]
const proxy = '--proxy-protocol required'

// biome-ignore format: one row a line
export const ways: Readonly<Record<string, Way>> = {
  'net app': { file: 'app', serve: 'net', links: raw, endsAtFin: true },
  'half-open net app': { file: 'app', serve: 'half-open net', links: over('raw', 'TCP', 'TLS') },
  'http app': { file: 'app', serve: 'http', links: http1, endsAtFin: true },
  'http2 app': { file: 'app', serve: 'http2', links: [...http2, ['HTTP/2', 'TLS']] },
  'async handler': { file: 'handler', serve: 'async', flags: '--reset-on-failure on', links: raw },
  'callback handler': { file: 'handler', serve: 'callbacks', links: raw, endsAtFin: true },
  'PROXY handler': { file: 'handler', serve: 'async', flags: `${proxy} --allow-half-open on`, links: over('raw', 'TCP', 'TLS') },
  'PROXY handler with a child': { file: 'handler', serve: 'child', flags: proxy, links: rawTcp, isSynchronous: true },
  'HTTP handler': { file: 'handler', serve: 'http', flags: '--protocol http', links: http1, endsAtFin: true, hasTimeouts: true },
  'PROXY HTTP handler': { file: 'handler', serve: 'http', flags: `${proxy} --protocol http`, links: over('HTTP/1.1', 'TCP'), endsAtFin: true, hasTimeouts: true },
  'HTTP/2 handler': { file: 'handler', serve: 'http2', flags: '--protocol http', links: http2, hasTimeouts: true },
  'secure HTTP/2 handler': { file: 'handler', serve: 'secure http2', flags: '--protocol http', links: over('wide HTTP/2', 'TLS'), hasTimeouts: true },
  'SCGI handler': { file: 'handler', serve: 'scgi', flags: '--protocol scgi', links: over('SCGI', 'TCP', 'TLS', 'Unix'), hasTimeouts: true },
  'blocking handler': { file: 'handler', serve: 'blocking', flags: '--blocking on', links: over('raw', 'TCP', 'Unix'), isSynchronous: true, hasTimeouts: true },
  'blocking SCGI handler': { file: 'handler', serve: 'blocking scgi', flags: '--blocking on --protocol scgi', links: over('SCGI', 'TCP', 'Unix'), isSynchronous: true, hasTimeouts: true },
  'blocking PROXY SCGI handler': { file: 'handler', serve: 'blocking scgi', flags: `${proxy} --blocking on --protocol scgi`, links: over('SCGI', 'TCP'), isSynchronous: true, hasTimeouts: true },
  program: { file: 'program', links: over('raw', 'TCP', 'Unix'), isSynchronous: true },
}

export const hasFlag = (way: Way, flag: string): boolean => way.flags?.includes(flag) === true

/** In these, the server has shutdown code, and gets a second client: see `second-party.ts`. */
export const sharedDrains = ['shared stop', 'shared reload', 'shared --single reload'] as const
export const isSharedDrain = (setting: Setting): boolean =>
  sharedDrains.some((each) => each === setting)

/** Each way gets a server for each setting, so that a reload or a crash disturbs nobody else. */
export type Setting =
  | 'steady'
  | 'reload'
  | 'crash'
  | 'connectionTimeout'
  | 'one slot'
  | (typeof sharedDrains)[number]

/** Only `steady` has conversations that wait for `sendTimeout` and `requestTimeout`. */
export function flagsOf(way: Way, setting: Setting): string {
  const isShortened = way.hasTimeouts && hasFlag(way, '--protocol')
  return {
    steady: isShortened ? '--send-timeout 15s --request-timeout 25s' : '',
    reload: '--reload-check off --reload-step all --leave-timeout 2m',
    crash: '',
    connectionTimeout: '--connection-timeout 3s',
    'one slot': '--slots 1',
    'shared stop': '--stop-timeout 16s',
    'shared reload': '--reload-check off --leave-timeout 16s',
    'shared --single reload': '--single --reload-check off --leave-timeout 2m',
  }[setting]
}
