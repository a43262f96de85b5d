/** A JSON API in Fastify. */

import fastify from 'fastify'
import { findItems } from './api.mjs'
import { address, reportListening } from './listen.mjs'

const app = fastify()
app.get('/api/items', (request) => findItems(request.query))
await app.listen(address)
reportListening()
