/** A JSON API in Express. */

import express from 'express'
import { findItems } from './api.mjs'
import { address, reportListening } from './listen.mjs'

const app = express()
app.get('/api/items', async (request, response) => response.json(await findItems(request.query)))
app.listen(address, reportListening)
