/** Serves the page with Fastify, using the two event loop limits from under-pressure's README. */

import underPressure from '@fastify/under-pressure'
import Fastify from 'fastify'
import { address, reportListening } from './listen.mjs'
import { renderPage } from './page.mjs'

const app = Fastify()
await app.register(underPressure, { maxEventLoopDelay: 1_000, maxEventLoopUtilization: 0.98 })
app.get('/', (request, reply) => {
  reply.hijack()
  renderPage(request.raw, reply.raw)
})
await app.listen(address)
reportListening()
