// An unmodified app, for plain Node.js and for preforkd. $SERVE selects the module, and $LISTEN has
// an address for each transport.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import net from 'node:net'
import tls from 'node:tls'
import { respondHttp, respondRaw } from './respond.js'
import { teardown } from './shutdown.js'

const { SERVE, LISTEN, TLS_CERT, TLS_KEY } = process.env

const onSocket = (socket) => void respondRaw(socket).catch((error) => socket.destroy(error))
const onRequest = (request, response) =>
  void respondHttp(request, response).catch((error) => response.destroy(error))

const [createPlain, createSecure, listener, options] = {
  net: [net.createServer, tls.createServer, onSocket, {}],
  'half-open net': [net.createServer, tls.createServer, onSocket, { allowHalfOpen: true }],
  // With the default, it would be a race whether a late byte meets an open connection.
  http: [http.createServer, https.createServer, onRequest, { keepAliveTimeout: 300_000 }],
  http2: [http2.createServer, http2.createSecureServer, onRequest, {}],
}[SERVE]

const pair = { cert: readFileSync(TLS_CERT), key: readFileSync(TLS_KEY) }
const servers = Object.entries(JSON.parse(LISTEN)).map(([transport, address]) =>
  (transport === 'TLS'
    ? createSecure({ ...options, ...pair }, listener)
    : createPlain(options, listener)
  ).listen(address),
)
if (teardown) {
  process.once('SIGTERM', async () => {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
    await teardown()
    process.exit(0)
  })
}
await Promise.all(servers.map((server) => once(server, 'listening')))
console.log('the app is up')
