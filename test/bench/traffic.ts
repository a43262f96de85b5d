/** The apps and the clients for which throughput is measured and instructions are counted. */

export type Connections = 'keep-alive' | 'new'

export interface Traffic {
  readonly title: string
  readonly app: keyof typeof trafficApps
  readonly connections: Connections
  /** Each client resets its connection after one response. Only for instruction counts. */
  readonly endsWithReset?: boolean
}

export const trafficApps = {
  fastify: { file: 'api-fastify.mjs', workers: 2 },
  express: { file: 'api-express.mjs', workers: 2 },
  echo: { file: 'echo-server.mjs', handler: 'echo-handler.mjs', workers: 4 },
} as const

export const traffics = {
  fastify: { title: 'Fastify, keep-alive', app: 'fastify', connections: 'keep-alive' },
  express: { title: 'Express, keep-alive', app: 'express', connections: 'keep-alive' },
  'fastify-new': { title: 'Fastify, new connections', app: 'fastify', connections: 'new' },
  'express-new': { title: 'Express, new connections', app: 'express', connections: 'new' },
  echo: { title: 'TCP echo', app: 'echo', connections: 'new' },
} as const satisfies Record<string, Traffic>

export const requestPath = '/api/items?page=2&sort=name'

/** What a browser sends beside `Host`. The cookie names a session that the server has not set. */
export function requestHeaders(connections: Connections): string[] {
  return [
    'User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/140.0.0.0 Safari/537.36',
    'Accept: application/json, text/plain, */*',
    'Accept-Language: en-US,en;q=0.9',
    'Accept-Encoding: gzip, deflate, br',
    'Referer: http://127.0.0.1/items',
    'Cookie: theme=dark; connect.sid=s%3A0123456789abcdefghijklmnopqrstuv',
    ...(connections === 'new' ? ['Connection: close'] : []),
  ]
}

export const handlerSlots = 8

/** The arguments with which preforkd serves a TCP handler. */
export function handlerArguments(handler: string, port: number): string[] {
  return ['--slots', `${handlerSlots}`, '--listen', `127.0.0.1:${port}`, '--handler', handler]
}
