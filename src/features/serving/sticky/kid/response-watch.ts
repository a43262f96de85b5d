/** Watches the app's responses for new sessions, before any byte of them is sent. */

import type { ServerResponse } from 'node:http'
import type { ServerHttp2Stream } from 'node:http2'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import type { RequestHead } from '../../http/response-kind.js'
import {
  findEngineIoSession,
  findSseSession,
  isEngineIoHandshake,
  isEventStream,
  mayOpenSseSession,
  mcpSessionHeader,
  readSetCookie,
  type Session,
} from './protocols.js'

/** A session id in a body comes right at its start. */
const maxScannedBytes = 2_048
const maxScannedChunks = 8
/** Bounds the output of a decompression. */
const maxInflatedBytes = 65_536

type Response = ServerResponse | ServerHttp2Stream

/** Receives what a response reveals. `context` identifies its request. */
export interface ResponseObserver<Context> {
  /** The response names a session, which the request may have named too. */
  onSession(context: Context, response: Response, session: Session): void
  /** The response to a GET request is an event stream. */
  onEventStream(context: Context, response: Response): void
}

/** Call it before the app gets the request. `cookie` is the name of the session cookie, if any. */
export function watchResponse<Context>(
  response: Response,
  head: RequestHead,
  cookie: string | undefined,
  observer: ResponseObserver<Context>,
  context: Context,
): void {
  const { method } = head
  const findInBody = isEngineIoHandshake(head)
    ? findEngineIoSession
    : mayOpenSseSession(head) && findSseSession
  const scan =
    findInBody &&
    scanBodyForSession(response, findInBody, (session) =>
      observer.onSession(context, response, session),
    )
  observeHeaders(response, (headers) => {
    const id = method === 'POST' ? readHeader(response, headers, mcpSessionHeader)[0] : undefined
    if (id) observer.onSession(context, response, { protocol: 'MCP', id })
    if (method === 'GET' && readHeader(response, headers, 'content-type').some(isEventStream))
      observer.onEventStream(context, response)
    if (scan) scan.encoding = readHeader(response, headers, 'content-encoding')[0]
    if (cookie === undefined) return
    for (const header of readHeader(response, headers, 'set-cookie')) {
      const id = readSetCookie(header, cookie)
      if (id) observer.onSession(context, response, { protocol: 'cookie', id })
    }
  })
}

/** Calls `observe` with the headers that the app passes to `writeHead()` or `respond()`, if any. */
function observeHeaders(response: Response, observe: (headers: unknown) => void): void {
  if (!('req' in response)) observeMethodCalls(response, 'respond', observe)
  else if (Object.hasOwn(response, 'writeHead'))
    observeMethodCalls(response, 'writeHead', (_, reason, headers) => observe(headers ?? reason))
  else {
    // The same, for every POST of every app: with a fixed name, V8 can inline the property access.
    const writeHead = function (this: ServerResponse, ...args: unknown[]) {
      observe(args[2] ?? args[1])
      return Object.getPrototypeOf(response).writeHead.apply(this, args)
    }
    response.writeHead = writeHead
  }
}

interface BodyScan {
  /** The `Content-Encoding`, once the headers are written. */
  encoding: string | undefined
}

/** Searches the start of a response's body for a session. */
function scanBodyForSession(
  response: Response,
  findSession: (body: string) => Session | undefined,
  onSession: (session: Session) => void,
): BodyScan {
  const scan: BodyScan = { encoding: undefined }
  let body = emptyBuffer
  let chunksLeft = maxScannedChunks
  const onChunk = (chunk: unknown) => {
    if (chunksLeft === 0) return
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk.slice(0, maxScannedBytes)) : chunk
    if (!(bytes instanceof Uint8Array)) return
    body = Buffer.concat([body, bytes], Math.min(maxScannedBytes, body.length + bytes.length))
    const encoding = scan.encoding ?? readHeader(response, undefined, 'content-encoding')[0]
    const session = findSession(decodeBody(body, encoding))
    chunksLeft = session !== undefined || body.length === maxScannedBytes ? 0 : chunksLeft - 1
    if (chunksLeft === 0) body = emptyBuffer
    if (session !== undefined) onSession(session)
  }
  observeMethodCalls(response, 'write', onChunk)
  observeMethodCalls(response, 'end', onChunk)
  return scan
}

const emptyBuffer: Buffer = Buffer.alloc(0)

type AnyMethod = (...args: unknown[]) => unknown

/** Makes a method of one object call `observe` first. */
function observeMethodCalls(target: object, name: string, observe: AnyMethod): void {
  const methods = target as Record<string, AnyMethod>
  const ownMethod = Object.hasOwn(target, name) ? methods[name] : undefined
  const observedMethod = function (this: unknown, ...args: unknown[]) {
    observe(...args)
    // Look it up now, because Express replaces the prototype of each response.
    return Reflect.apply(ownMethod ?? Object.getPrototypeOf(target)[name], this, args)
  }
  methods[name] = observedMethod
}

const noHeaderValues: readonly string[] = []

/**
 * The values of a header, from `headers` or else from `setHeader()`. `headers` may be an object, a
 * flat list, or a list of pairs.
 */
function readHeader(response: object, headers: unknown, name: string): readonly string[] {
  let values = noHeaderValues
  if (Array.isArray(headers)) {
    const list: unknown[] = Array.isArray(headers[0]) ? headers.flat() : headers
    for (let i = 0; i < list.length; i += 2)
      if (isHeaderNamed(list[i], name)) values = appendHeaderValues(values, list[i + 1])
  } else if (typeof headers === 'object') {
    for (const key in headers)
      if (isHeaderNamed(key, name)) values = appendHeaderValues(values, Reflect.get(headers, key))
  }
  if (values !== noHeaderValues) return values
  return appendHeaderValues(values, (response as Partial<ServerResponse>).getHeader?.(name))
}

function isHeaderNamed(key: unknown, name: string): boolean {
  return typeof key === 'string' && key.length === name.length && key.toLowerCase() === name
}

function appendHeaderValues(values: readonly string[], value: unknown): readonly string[] {
  if (value === undefined) return values
  return Array.isArray(value) ? [...values, ...value.map(String)] : [...values, String(value)]
}

/** Decodes the start of a body. Engine.IO compresses its handshake if its threshold is low. */
function decodeBody(bytes: Buffer, encoding: unknown): string {
  if (encoding !== 'gzip' && encoding !== 'deflate' && encoding !== 'br') return bytes.toString()
  const zlib = loadBuiltinModule('zlib')
  const { Z_SYNC_FLUSH, BROTLI_OPERATION_FLUSH } = zlib.constants
  const [decompress, finishFlush] =
    encoding === 'br'
      ? [zlib.brotliDecompressSync, BROTLI_OPERATION_FLUSH]
      : [zlib.unzipSync, Z_SYNC_FLUSH]
  try {
    return decompress(bytes, { finishFlush, maxOutputLength: maxInflatedBytes }).toString()
  } catch {
    // Not what the header says, or too long for a handshake.
    return ''
  }
}
