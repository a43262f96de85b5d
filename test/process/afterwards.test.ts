/** Programs that work after their responses: a kid that leaves waits for that, but not for what never ends. */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer as createSecureServer } from 'node:https'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { bodyOf } from '../clients/http.js'
import { within } from '../harness/processes.js'
import { fixture, type Served, type ServerOptions, withServer } from '../harness/served.js'

/** Longer than the kernel and TLS have to say anything beside the answer, in milliseconds. */
const slow = 500
/** A service that answers a slow question after a while, and keeps its connections. */
const sockets = new Set<Socket>()
const service = createServer((socket) => {
  sockets.add(socket.on('error', () => {}))
  socket.on('data', (question) => {
    if (String(question) === 'quick') socket.write('done')
    else setTimeout(() => socket.write('done'), slow).unref()
  })
}).listen(0, '127.0.0.1')
const certificate = fixture('listening/localhost.pem')
const pem = readFileSync(certificate)
const secureService = createSecureServer({ key: pem, cert: pem }, (_request, response) => {
  setTimeout(() => response.end('done'), slow).unref()
}).listen(0, '127.0.0.1')
await Promise.all([service, secureService].map((each) => once(each.unref(), 'listening')))

/** A server whose program notes what it has done in a file. `done` reads that once the server has stopped. */
function withWorker(
  title: string,
  options: ServerOptions,
  body: (t: Test, served: Served, done: () => Promise<string[]>) => Promise<void>,
): void {
  const ports = [service, secureService].map((each) => String((each.address() as AddressInfo).port))
  let file = ''
  const all = (t: Test) => {
    file = join(t.testdir({ done: '' }), 'done')
    const app = { app: fixture('listening/afterwards.js'), appArgs: [file, ...ports] }
    // The limits of a server run in wall time, which a busy machine uses up.
    const patient = { readyTimeout: 120_000, stopTimeout: 300_000 }
    return { ...app, ...patient, env: { NODE_EXTRA_CA_CERTS: certificate }, kids: 1, ...options }
  }
  withServer(title, all, async (t, served) => {
    await body(t, served, async () => {
      await within(served.server.stop(), 'the server to stop', 20_000)
      return readFileSync(file, 'utf8').split('\n').filter(Boolean).sort()
    })
    for (const socket of sockets) socket.destroy()
  })
}

/** Which service what asks. */
const isAsked: Record<string, Server> = {
  ...{ socket: service, 'next question': service, 'unread answer': service },
  ...{ https: secureService, fetch: secureService },
}
for (const what of ['timer', 'steps', 'file', 'computes', ...Object.keys(isAsked)]) {
  withWorker(
    `what a program does after its response is finished: ${what}`,
    {},
    async (t, served, done) => {
      const asked = isAsked[what] && once(isAsked[what], 'connection')
      t.equal(await bodyOf(served, encodeURI(`/${what}`)), 'accepted')
      if (asked) await within(asked, 'the program to ask the service')
      t.same(await done(), [what])
    },
  )
}

withWorker(
  'what comes again, or is too far away, holds up nobody',
  { stopTimeout: 3_600_000 },
  async (t, served, done) => {
    for (const path of ['again', 'interval', 'profile', 'socket']) await bodyOf(served, `/${path}`)
    t.same(await done(), ['socket'])
  },
)

withWorker(
  'what is cut is named',
  // In what is left of this time the kid must look, log and end, also on a busy machine.
  { stopTimeout: 8_000, logs: [/^the program must end although .*: an answer of 127/] },
  async (t, served, done) => {
    service.removeAllListeners('connection')
    service.on('connection', (socket) => sockets.add(socket.on('error', () => {})))
    const asked = once(service, 'connection')
    await bodyOf(served, '/socket')
    await within(asked, 'the program to ask the service')
    t.same(await done(), [])
    t.match(await served.logged(/^the program must end/), { cut: 1 })
  },
)
