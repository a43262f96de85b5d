/**
 * The echo of the feature in FEATURE, as a handler and as the least that plain Node.js needs for
 * the same. In a cluster's primary, `createPlainServer` forks and returns nothing.
 */

import cluster from 'node:cluster'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import net from 'node:net'
import tls from 'node:tls'

async function readBody(stream) {
  const chunks = []
  stream.on('data', (chunk) => chunks.push(chunk))
  await once(stream, 'end')
  return Buffer.concat(chunks)
}

async function echoRequest(req, res) {
  res.end(await readBody(req))
}

function echoSocket(socket) {
  socket.on('error', () => {}).pipe(socket)
}

/** Relies on the header to arrive in one piece. */
function skipProxyHeader(socket) {
  socket.once('data', (chunk) => {
    socket.write(chunk.subarray(chunk.indexOf('\n') + 1))
    echoSocket(socket)
  })
}

const cgiHead = 'Status: 200 OK\r\nContent-Type: text/plain\r\n\r\n'

async function produceScgi(_env, body, out) {
  const content = await readBody(body)
  out.write(cgiHead)
  out.end(content)
}

/** Relies on the header to arrive in one piece. */
function serveScgi(socket) {
  socket.on('error', () => {})
  socket.once('data', (first) => {
    const start = first.indexOf(':') + 1
    const end = start + Number(first.toString('latin1', 0, start - 1))
    const fields = first.toString('latin1', start, end).split('\0')
    const env = {}
    for (let at = 0; at + 1 < fields.length; at += 2) env[fields[at]] = fields[at + 1]
    const chunks = []
    let missingBytes = Number(env.CONTENT_LENGTH)
    const addChunk = (chunk) => {
      chunks.push(chunk)
      missingBytes -= chunk.length
      if (missingBytes > 0) return
      socket.write(cgiHead)
      socket.end(Buffer.concat(chunks))
    }
    socket.on('data', addChunk)
    addChunk(first.subarray(end + 1))
  })
}

const ownCookie = `session=${process.pid}`

function echoInSession(req, res) {
  if (req.headers.cookie === undefined) res.setHeader('Set-Cookie', ownCookie)
  // The client counts this as a failure.
  else if (req.headers.cookie !== ownCookie) return req.socket.destroy()
  return echoRequest(req, res)
}

function createRelayServer() {
  if (cluster.isPrimary) return void [cluster.fork(), cluster.fork()]
  http.createServer(echoInSession).listen({ path: ownCookie, exclusive: true })
  const agent = new http.Agent({ keepAlive: true })
  return http.createServer((req, res) => {
    const { method, headers, url: path } = req
    if ((headers.cookie ?? ownCookie) === ownCookie) return echoInSession(req, res)
    const relay = (response) => response.pipe(res.writeHead(response.statusCode, response.headers))
    req.pipe(http.request({ agent, socketPath: headers.cookie, method, headers, path }, relay))
  })
}

async function echoThroughStore(store, req, res) {
  let text = (await readBody(req)).toString('latin1')
  for (let pair = 0; pair < 5; pair++) {
    await store.set('text', text)
    text = await store.get('text')
  }
  res.end(text)
}

let kidStore

export function setup(kid) {
  if (process.env.FEATURE === 'messages') kidStore = kid.store
}

function createStoreServer() {
  if (cluster.isPrimary) {
    const values = new Map()
    const worker = cluster.fork().on('message', ({ key, value }) => {
      if (value === undefined) return worker.send({ value: values.get(key) })
      values.set(key, value)
      worker.send({})
    })
    return undefined
  }
  const resolvers = []
  process.on('message', ({ value }) => resolvers.shift()(value))
  const ask = (key, value) =>
    new Promise((resolve) => {
      resolvers.push(resolve)
      process.send({ key, value })
    })
  return http.createServer((req, res) => echoThroughStore({ set: ask, get: ask }, req, res))
}

function createTlsServer() {
  const [cert, key] = [process.env.CERT, process.env.KEY].map((file) => readFileSync(file))
  return tls.createServer({ cert, key }, echoSocket)
}

export const feature = {
  tcp: { handler: echoSocket, createPlainServer: () => net.createServer(echoSocket) },
  http: { handler: echoRequest, createPlainServer: () => http.createServer(echoRequest) },
  scgi: { handler: produceScgi, createPlainServer: () => net.createServer(serveScgi) },
  tls: { handler: echoSocket, createPlainServer: createTlsServer },
  proxy: { handler: echoSocket, createPlainServer: () => net.createServer(skipProxyHeader) },
  sticky: { handler: echoInSession, createPlainServer: createRelayServer },
  messages: {
    handler: (req, res) => echoThroughStore(kidStore, req, res),
    createPlainServer: createStoreServer,
  },
}[process.env.FEATURE]

export default feature.handler
