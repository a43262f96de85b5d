/** One request in each protocol, over a connection whose reads the caller paces. */

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { connect, createServer, type Socket } from 'node:net'
import { pipeline, type Writable } from 'node:stream'
import { type Conversation, isHttp2 } from './exchanges.js'
import { idLength } from './served/respond.js'

export interface Call {
  readonly head: { status?: number; trailer?: string | undefined }
  /** The answer's body. It throws if the protocol or the connection shows a failure. */
  readonly body: AsyncIterable<Buffer>
  readonly upload: Writable
  endUpload(): void
  halfClose(): void
  sendLateByte(): void
}

const ignore = () => {}

/** `incoming` is what `socket` receives. */
export function startCall(
  conversation: Conversation,
  id: number,
  socket: Socket,
  incoming: AsyncGenerator<Buffer>,
): Call {
  if (isHttp2(conversation)) return startHttp2Call(conversation, id, socket, incoming)
  const head = {}
  socket.write(formatRequest(conversation, id))
  return {
    head,
    body: conversation.protocol === 'raw' ? incoming : readResponse(conversation, incoming, head),
    upload: socket,
    endUpload: ignore,
    halfClose: () => socket.end(),
    sendLateByte: () => socket.write('\n'),
  }
}

const methodOf = ({ plan }: Conversation) => plan.method ?? (plan.upload > 0 ? 'POST' : 'GET')

function formatRequest(conversation: Conversation, id: number): string {
  const { protocol, plan } = conversation
  if (protocol === 'raw') return String(id).padStart(idLength)
  if (protocol !== 'SCGI')
    return `${methodOf(conversation)} /${id} ${protocol}\r\nHost: a\r\nContent-Length: ${plan.upload}\r\n\r\n`
  const header = ['CONTENT_LENGTH', plan.upload, 'SCGI', 1, 'REQUEST_URI', `/${id}`, ''].join('\0')
  return `${header.length}:${header},`
}

/** Parses a response of HTTP/1 or SCGI. Node's own client can neither half-close nor speak 1.0. */
async function* readResponse(
  { plan }: Conversation,
  incoming: AsyncGenerator<Buffer>,
  head: Call['head'],
): AsyncGenerator<Buffer> {
  let unread: Buffer = Buffer.alloc(0)
  async function fill() {
    const { done, value } = await incoming.next()
    if (done) throw new Error('an early end')
    unread = unread.length === 0 ? value : Buffer.concat([unread, value])
  }
  function take(count: number) {
    const taken = unread.subarray(0, count)
    unread = unread.subarray(count)
    return taken
  }
  async function readUntil(delimiter: string) {
    while (!unread.includes(delimiter)) await fill()
    return take(unread.indexOf(delimiter) + delimiter.length).toString('latin1')
  }
  async function* readBytes(count: number) {
    for (let rest = count; rest > 0; ) {
      if (unread.length === 0) await fill()
      const chunk = take(rest)
      rest -= chunk.length
      yield chunk
    }
  }

  const headers = await readUntil('\r\n\r\n')
  head.status = Number(/ (\d{3})/.exec(headers)?.[1])
  const length = /^content-length: (\d+)/im.exec(headers)?.[1]
  if (plan.method === 'HEAD' || head.status === 204) yield unread
  else if (length !== undefined) yield* readBytes(Number(length))
  else if (/^transfer-encoding: chunked/im.test(headers)) {
    for (let size = 1; size > 0; ) {
      size = Number.parseInt(await readUntil('\r\n'), 16)
      yield* readBytes(size)
      head.trailer = /^x-trailer: (\w+)/.exec(await readUntil('\r\n'))?.[1]
    }
  } else {
    yield unread
    yield* incoming
  }
}

/** A second connection, because HTTP/2 reads its socket by itself and at full speed. */
function relay(socket: Socket, incoming: AsyncGenerator<Buffer>): Socket {
  const path = `\0preforkd-${randomUUID()}`
  const server = createServer((inner) => {
    server.close()
    inner.pipe(socket)
    pipeline(incoming, inner, ignore)
    socket.once('close', () => inner.end())
  }).listen(path)
  return connect(path)
}

function startHttp2Call(
  conversation: Conversation,
  id: number,
  socket: Socket,
  incoming: AsyncGenerator<Buffer>,
): Call {
  const { protocol, plan, client } = conversation
  const windowSize = protocol === 'wide HTTP/2' ? 2 ** 24 : 65_535
  const session = connectHttp2('http://a', {
    createConnection: () => relay(socket, incoming),
    settings: { initialWindowSize: windowSize },
  }).on('error', ignore)
  session.once('connect', () => session.setLocalWindowSize(windowSize))
  const request = () =>
    session
      .request(
        { ':method': methodOf(conversation), ':path': `/${id}` },
        { endStream: !plan.upload },
      )
      .on('error', ignore)
  const head: Call['head'] = {}
  const stream = request()
    .on('response', (headers) => Object.assign(head, { status: headers[':status'] }))
    .on('trailers', (trailers) => Object.assign(head, { trailer: trailers['x-trailer'] }))
  for (let count = 0; count < (client.extraStreams ?? 0); count++) request()
  async function* readBody() {
    yield* stream.iterator({ destroyOnReturn: false })
    if (stream.rstCode) throw new Error(`error code ${stream.rstCode}`)
    if (head.status === undefined) throw new Error('no response')
  }
  return {
    head,
    body: readBody(),
    upload: stream,
    endUpload: () => stream.end(),
    // nghttp2 drops a request that it has not sent before the GOAWAY.
    halfClose: () => void once(session, 'remoteSettings').then(() => session.goaway(), ignore),
    sendLateByte: () => session.destroyed || session.closed || session.ping(ignore),
  }
}
