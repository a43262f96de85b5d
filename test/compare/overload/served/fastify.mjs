/** Serves the page with Fastify, using the two event loop limits from under-pressure's README. */

import { listenOptions, page, requirePackage } from './page.mjs'

const app = requirePackage('fastify')()
await app.register(requirePackage('@fastify/under-pressure'), {
  maxEventLoopDelay: 1_000,
  maxEventLoopUtilization: 0.98,
})
app.get('/*', (request, reply) => {
  reply.hijack()
  page(request.raw, reply.raw)
})
await app.listen(listenOptions)
