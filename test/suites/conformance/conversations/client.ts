/** The client's side of a conversation. */

import { once } from 'node:events'
import { readSync } from 'node:fs'
import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { letTimePass } from '../../../support/harness/processes.js'
import { type Call, startCall } from './calls.js'
import { type Conversation, isHttp2 } from './exchanges.js'
import type { ClientRecord } from './judge.js'
import { payload, split, Tally } from './served/payload.js'
import { hasFlag } from './ways.js'

/** What a client can wait for. */
export interface Cues {
  /** The server's code has the request. */
  begun(): Promise<unknown>
  /** The server has closed the connection. */
  closed(): Promise<unknown>
  /** The server's code has read the whole upload, or is unlikely to. */
  uploaded(): Promise<unknown>
  /** Settles when the reload or the stop is done, or at once if there is none. */
  readonly reloaded: Promise<unknown>
  /** A conversation that has not ended by then hangs. */
  readonly deadline: Promise<unknown>
}

/**
 * Over loopback, a receiver acknowledges in steps of about 100 kB. At this rate that is five times
 * per `sendTimeout`, while Node.js sees no write complete for half a minute.
 */
const slowBytesPerMs = 40
const uploadPieces = 24

const proxyHeader = 'PROXY TCP4 127.0.0.2 127.0.0.1 1000 2000\r\n'
const ignore = () => {}

async function sleepUntil(time: number): Promise<void> {
  const ms = time - performance.now()
  if (ms > 0) await letTimePass(ms)
}

export async function converse(
  conversation: Conversation,
  id: number,
  address: NetConnectOpts,
  cues: Cues,
): Promise<ClientRecord> {
  const { way, transport, client } = conversation
  const received = new Tally()
  const tcp = connect({ ...address, allowHalfOpen: true }).on('error', ignore)
  let socket = tcp
  let call: Call | undefined
  let hasLeft = false
  let missedReset: Error | undefined

  async function leave() {
    await cues.begun()
    hasLeft = true
    if (transport === 'Unix') tcp.destroy()
    else tcp.resetAndDestroy()
  }

  /** Paces the reads from the first byte of the answer. */
  async function* receive(): AsyncGenerator<Buffer> {
    let startedAt: number | undefined
    let slowUntil = client.slowReadMs ? Infinity : 0
    let bytes = 0
    const onReloaded = () => {
      slowUntil = performance.now() + (client.slowReadMs ?? 0)
      if (client.lateByteMs) setTimeout(() => call?.sendLateByte(), client.lateByteMs).unref()
    }
    for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
      yield chunk
      if (startedAt === undefined) {
        if (received.bytes === 0) continue
        if (client.resets === 'reading') return await leave()
        if (client.readPauseMs) await pause(client.readPauseMs)
        startedAt = performance.now()
        const reloaded = cues.reloaded.then(onReloaded, onReloaded)
        if (client.stallMs) {
          await reloaded
          await letTimePass(client.stallMs)
        }
      }
      bytes += chunk.length
      await sleepUntil(Math.min(startedAt + bytes / slowBytesPerMs, slowUntil))
    }
    if (missedReset !== undefined) throw missedReset
  }

  const pause = (ms: number) => (way.hasTimeouts ? cues.closed() : letTimePass(ms))

  async function send({ upload, endUpload, halfClose }: Call) {
    const { seed, upload: size } = conversation.plan
    const isPaced = client.slowWriteMs || client.writePauseMs || client.resets
    const pieces = split(payload(seed, size), isPaced ? Math.ceil(size / uploadPieces) : size)
    let startedAt: number | undefined
    let count = 0
    for (const piece of pieces) {
      if (count === 1) {
        await cues.reloaded
        if (client.resets === 'writing') return await leave()
        if (client.writePauseMs) await pause(client.writePauseMs)
        startedAt = performance.now()
      }
      const dueMs = ((client.slowWriteMs ?? 0) * count++) / uploadPieces
      if (startedAt !== undefined) await sleepUntil(startedAt + dueMs)
      if (upload.writable) upload.write(piece)
    }
    endUpload()
    if (client.halfCloses) halfClose()
  }

  async function talk(): Promise<string> {
    await once(tcp, 'connect')
    // The PROXY header and the request share a packet.
    if (transport !== 'TLS') tcp.cork()
    if (hasFlag(way, '--proxy-protocol')) tcp.write(proxyHeader)
    if (transport === 'TLS') {
      const ALPNProtocols = isHttp2(conversation) ? ['h2'] : undefined
      socket = connectTls({ socket: tcp, rejectUnauthorized: false, ALPNProtocols })
      await once(socket.on('error', ignore), 'secureConnect')
    }
    socket.prependOnceListener('end', () => {
      missedReset = readPendingReset(socket)
    })
    call = startCall(conversation, id, socket, receive())
    const sent = send(call).catch(ignore)
    tcp.uncork()
    for await (const chunk of call.body) received.add(chunk)
    await sent
    return 'complete'
  }

  const talked = talk().catch((error: NodeJS.ErrnoException) => error.code ?? error.message)
  const ending = await Promise.race([talked, cues.deadline.then(() => 'hung')])
  // After an early answer, the end of the upload may still be on its way.
  if (ending === 'complete' && conversation.plan.answersEarly) await cues.uploaded()
  socket.destroy()
  tcp.destroy()
  return { ...call?.head, received: { ...received }, ending: hasLeft ? 'left' : ending }
}

/**
 * The libuv of Node.js 20 reports a clean end if a reset arrives together with data. The error is
 * then still pending on the socket.
 */
function readPendingReset(socket: Socket): Error | undefined {
  const fd = (socket as { _handle?: { fd: number } })._handle?.fd ?? -1
  try {
    if (fd >= 0) readSync(fd, Buffer.alloc(1))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ECONNRESET') return error as Error
  }
  return undefined
}
