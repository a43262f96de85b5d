/** The features that the other sections leave out, which their measurement and rendering share. */

/** The body of a request and of its response, and the length of a log. */
export const inputSizes = [
  { name: 'small', bytes: 100, lines: 100 },
  { name: 'large', bytes: 1e6, lines: 100_000 },
] as const

export type InputSize = (typeof inputSizes)[number]

export const featureClientCount = 8

export interface Feature {
  readonly title: string
  /** Its name in served/features.mjs. */
  readonly name: 'tcp' | 'http' | 'scgi' | 'tls' | 'proxy' | 'sticky' | 'messages'
  readonly options: { readonly protocol?: 'http' | 'scgi'; readonly [name: string]: unknown }
  /** What a client sends before a body of this length. */
  head(bytes: number, cookie?: string): string
}

function httpHead(bytes: number, cookie?: string): string {
  const cookieLine = cookie === undefined ? '' : `Cookie: ${cookie}\r\n`
  return `POST / HTTP/1.1\r\nHost: localhost\r\n${cookieLine}Content-Length: ${bytes}\r\n\r\n`
}

function scgiHead(bytes: number): string {
  const env = { CONTENT_LENGTH: bytes, SCGI: 1, REQUEST_METHOD: 'POST', REQUEST_URI: '/' }
  const fields = `${Object.entries(env).flat().join('\0')}\0`
  return `${fields.length}:${fields},`
}

export const features: readonly Feature[] = [
  { title: 'TCP handler', name: 'tcp', options: {}, head: () => '' },
  { title: 'SCGI handler', name: 'scgi', options: { protocol: 'scgi' }, head: scgiHead },
  { title: 'TLS', name: 'tls', options: {}, head: () => '' },
  {
    title: 'PROXY protocol',
    name: 'proxy',
    options: { proxyProtocol: 'required' },
    head: () => 'PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n',
  },
  { title: 'HTTP handler', name: 'http', options: { protocol: 'http' }, head: httpHead },
  {
    title: 'Sticky relays',
    name: 'sticky',
    options: { protocol: 'http', sticky: 'cookie:session', kids: 2 },
    head: httpHead,
  },
  {
    title: 'Messages',
    name: 'messages',
    options: { protocol: 'http', messages: 'on' },
    head: httpHead,
  },
]

/** Both read the whole file. The second prints only its first line. */
export const logQueries = [
  { title: '`logs --since`', flags: ['--since', '1d'], minLevel: 0 },
  { title: '`logs --level`', flags: ['--level', 'error'], minLevel: 50 },
] as const

export function featureScenario({ title }: { title: string }, { name }: InputSize): string {
  return `${title}, ${name}`
}
