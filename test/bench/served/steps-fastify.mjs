/** Serves the harm matrix with Fastify. */

import Fastify from 'fastify'
import { address, reportListening } from './listen.mjs'
import { runSteps } from './steps.mjs'

const app = Fastify()
app.get('/*', (request, reply) => {
  void runSteps(request.raw, { end: (body) => reply.send(body) })
})
await app.listen(address)
reportListening()
