/**
 * Serves the benchmark's TCP or HTTP handler from a server that calls listen(), for node:cluster.
 */

import http from 'node:http'
import net from 'node:net'

const { PORT, PROTOCOL } = process.env
const { default: served } = await import(`./${PROTOCOL}.mjs`)
const server = PROTOCOL === 'http' ? http.createServer(served) : net.createServer(served)
server.listen({ host: '127.0.0.1', port: Number(PORT), backlog: 2048 })
