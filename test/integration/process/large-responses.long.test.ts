/** Finished responses that do not fit in the send buffer of a new connection. Needs root. */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { binding } from '../../../src/system/binding.js'
import { enlargeSendBuffer } from '../../../src/system/sockets/send-buffer.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import {
  distantLinkSkipReason,
  nearHost,
  openDistantLink,
} from '../../support/harness/distant-link.js'
import { findProgram } from '../../support/harness/peers.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { fixture } from '../../support/harness/test-server.js'

function withSocket<T>(use: (fd: number) => T): T {
  const fd = binding.socket(4)
  const result = use(fd)
  binding.close(fd)
  return result
}

const lacksLock =
  withSocket((fd) => binding.getOption(fd, 'SO_BUF_LOCK')) < 0 && 'this kernel lacks SO_BUF_LOCK'
const skip = lacksLock || distantLinkSkipReason()

const size = 200_000
const keepAlive = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n'
const closing = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'
const http = ['--protocol', 'http']
const endsResponse = '(request, response) => response.end(body())'

/** Starts one kid with one slot, and clients that stall. */
async function start(t: Test, handler: string, flags: string[], count: number, request = closing) {
  const link = await openDistantLink(2)
  t.teardown(link.close)
  const directory = shortTempDirectory(t)
  writeFileSync(
    join(directory, 'handler.mjs'),
    `const body = () => (console.error("responds"), Buffer.alloc(${size}, '#'))
    export default ${handler}`,
  )
  const isTls = flags.includes('tls')
  const args = ['--handler', join(directory, 'handler.mjs'), '--kids', '1', '--slots', '1']
  args.push('--listen', `${nearHost}:8000${isTls ? '?tls' : ''}`, '--control', 'off')
  args.push(...flags.filter((flag) => flag !== 'tls'))
  if (isTls) {
    const { cert, key } = makeCertificate(directory)
    args.push('--tls-cert', cert, '--tls-key', key)
  }
  const nsenter = findProgram('nsenter') as string
  const run = new CliRun(t, args, { node: nsenter, flags: [...link.near, process.execPath] })
  await run.ready()
  const clientArgs = [nearHost, `${count}`, isTls ? 'tls' : 'tcp', request]
  const program = [process.execPath, fixture('stalled-clients.mjs'), ...clientArgs]
  const clients = spawn(nsenter, [...link.far, ...program], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.teardown(() => clients.kill('SIGKILL'))
  const responseCount = () => run.stderr.split('responds').length - 1
  let stopped: Promise<unknown> | undefined
  const stop = () => (stopped ??= run.stop(t))
  return {
    responseCount,
    stop,
    /** What the clients have acknowledged, and when that was first seen. */
    progress: { acked: '', at: 0 },
    waitForResponses: (wanted: number) =>
      waitUntil(() => responseCount() >= wanted, `${wanted} responses`),
    /** The server's side of each connection, as `ss` describes it. */
    listSockets: () => execFileSync(nsenter, [...link.near, 'ss', '-Htnimp'], { encoding: 'utf8' }),
    /** Returns the bytes of body that each client got. */
    async resumeAndStop(input = '\r\n') {
      clients.stdin.end(`${JSON.stringify(input)}\n`)
      const output = Promise.all([json(clients.stdout), once(clients, 'close')])
      const [results] = await withTimeout(output, 'the downloads', 60_000)
      await stop()
      await link.close()
      return results
    },
  }
}

for (const [name, handler, flags] of [
  ['a TCP handler', '(socket) => socket.end(body())', []],
  ['a TLS handler', '(socket) => socket.end(body())', ['tls']],
  ['a blocking handler', '(connection) => connection.write(body())', ['--blocking', 'on']],
  ['an HTTP handler', endsResponse, http],
  ['an HTTPS handler', endsResponse, [...http, 'tls']],
  [
    'an asynchronous HTTPS handler',
    '(request, response) => void setImmediate(() => response.end(body()))',
    [...http, 'tls'],
  ],
] as const) {
  test(`large response: ${name} frees its slot before the client reads`, { skip }, async (t) => {
    const server = await start(t, handler, [...flags], 3)
    await server.waitForResponses(3)
    // Autotuning alone often makes just enough room, which would hide a fault.
    t.ok(
      countEnlargedBuffers(server) >= 2,
      'the clients that have left the slot have a larger send buffer',
    )
    t.strictSame(await server.resumeAndStop(), [size, size, size])
  })
}

function countEnlargedBuffers(server: { listSockets(): string }): number {
  const sendBuffers = [...server.listSockets().matchAll(/,tb(\d+)/g)]
  return sendBuffers.filter(([, bytes]) => Number(bytes) > 2 * size).length
}

/**
 * Waits until no client has acknowledged anything for that long. `lastsnd` does not show that,
 * because each retransmission resets it, and these clients drop segments.
 */
function waitForStall(
  { listSockets, progress }: Awaited<ReturnType<typeof start>>,
  stallMs: number,
) {
  const hasStalled = () => {
    const acked = `${listSockets().match(/bytes_acked:\d+/g)}`
    if (acked !== progress.acked) Object.assign(progress, { acked, at: performance.now() })
    return performance.now() - progress.at > stallMs
  }
  return waitUntil(hasStalled, 'the clients to stall')
}

test('large response: the 129th slow client keeps its slot', { skip }, async (t) => {
  const server = await start(t, endsResponse, http, 132)
  await server.waitForResponses(129)
  await waitForStall(server, 300)
  t.equal(server.responseCount(), 129)
  t.strictSame(await server.resumeAndStop(), Array(132).fill(size))
})

test('large response: a blocking write with a long timeout keeps its slot', { skip }, async (t) => {
  const handler = '(connection) => { connection.timeout = 120_000; connection.write(body()) }'
  const server = await start(t, handler, ['--blocking', 'on'], 2)
  await server.waitForResponses(1)
  await waitForStall(server, 300)
  t.equal(server.responseCount(), 1)
  t.strictSame(await server.resumeAndStop(), [size, size])
})

test('large response: connectionTimeout still limits a TCP handler', { skip }, async (t) => {
  const flags = ['--connection-timeout', '2m']
  const server = await start(t, '(socket) => socket.end(body())', flags, 2)
  await server.waitForResponses(1)
  await waitForStall(server, 300)
  t.equal(server.responseCount(), 1, 'the connection keeps its slot')
  t.strictSame(await server.resumeAndStop(), [size, size])
})

test('large response: a stop waits for a client that has stalled', { skip }, async (t) => {
  const stopInStall = async (handler: string, flags: string[]) => {
    const server = await start(t, handler, flags, 1)
    await server.waitForResponses(1)
    await waitForStall(server, 5_000)
    void server.stop()
    await waitForStall(server, 9_000)
    t.strictSame(await server.resumeAndStop(), [size], handler)
  }
  await Promise.all([
    stopInStall('(socket) => socket.end(body())', []),
    stopInStall('(connection) => connection.write(body())', ['--blocking', 'on']),
  ])
})

for (const [kind, request] of Object.entries({ keepAlive, closing })) {
  test(`large response: sendTimeout cuts it in the kernel too (${kind})`, { skip }, async (t) => {
    const handler = '(request, response) => response.end(body().toString().repeat(25))'
    const server = await start(t, handler, [...http, '--send-timeout', '300ms'], 1, request)
    await server.waitForResponses(1)
    await waitUntil(() => server.listSockets() === '', 'the reset')
    t.strictSame(await server.resumeAndStop(), ['reset'])
  })

  test(`large response: sendTimeout spares one that the kernel has (${kind})`, {
    skip,
  }, async (t) => {
    const server = await start(t, endsResponse, [...http, '--send-timeout', '300ms'], 1, request)
    await server.waitForResponses(1)
    await waitForStall(server, 2_000)
    t.strictSame(await server.resumeAndStop(''), [size])
  })
}

test('large response: a stall of over 30 s ends only in a stop, or a blocking write', {
  skip,
  timeout: 120_000,
}, async (t) => {
  const server = await start(t, '(socket) => socket.end(body())', ['--stop-timeout', '1h'], 1)
  const blocking = await start(t, '(client) => client.write(body())', ['--blocking', 'on'], 1)
  await Promise.all([server.waitForResponses(1), blocking.waitForResponses(1)])
  for (const stallMs of [17_000, 34_000]) await waitForStall(server, stallMs)
  t.match(server.listSockets(), 'pid=', 'the kid still has the socket')
  await waitUntil(() => !blocking.listSockets().includes('pid='), 'the blocking kid to give up')
  await server.stop()
  for (const each of [server, blocking]) t.strictSame(await each.resumeAndStop(''), [size])
})

for (const [name, handler, flags] of [
  ['a TCP handler', '(socket) => socket.end(body())', []],
  ['a blocking handler', '(connection) => connection.write(body())', ['--blocking', 'on']],
  ['an HTTP handler', endsResponse, http],
] as const)
  for (const [limit, enlargedCount] of [
    [['--max-per-client', '2'], 2],
    [['--max-connections', '1'], 0],
  ] as const)
    test(`large response: ${name} gets ${enlargedCount} large buffers with ${limit.join(' ')}`, {
      skip,
    }, async (t) => {
      const server = await start(t, handler, [...flags, ...limit], enlargedCount + 1)
      await server.waitForResponses(enlargedCount + 1)
      await waitForStall(server, 300)
      t.equal(countEnlargedBuffers(server), enlargedCount)
      t.strictSame(await server.resumeAndStop(), Array(enlargedCount + 1).fill(size))
    })

test('large response: the keep-alive timeout starts when it has arrived', { skip }, async (t) => {
  const flags = [...http, '--keep-alive-timeout', '200ms']
  const server = await start(t, endsResponse, flags, 1, keepAlive)
  await server.waitForResponses(1)
  await waitForStall(server, 1_500)
  t.strictSame(await server.resumeAndStop(closing), [2 * size])
})

test('enlargeSendBuffer: keeps autotuning, and a size that was set', {
  skip: lacksLock,
}, async (t) => {
  withSocket((fd) => {
    const bytesBefore = binding.getOption(fd, 'SO_SNDBUF')
    t.ok(enlargeSendBuffer(fd))
    t.ok(binding.getOption(fd, 'SO_SNDBUF') > bytesBefore)
    t.equal(binding.getOption(fd, 'SO_BUF_LOCK'), 0)
    t.notOk(enlargeSendBuffer(fd), 'it is large enough now')
  })
  withSocket((fd) => {
    binding.setOption(fd, 'SO_SNDBUF', 10_000)
    t.notOk(enlargeSendBuffer(fd))
    t.equal(binding.getOption(fd, 'SO_SNDBUF'), 20_000)
  })
})
