/** An Express app with a route for each way in which a request can keep its kid busy. */

import express from 'express'
import { findItems } from './api.mjs'
import { block } from './block.mjs'
import { address, reportListening } from './listen.mjs'

const app = express()
app.get('/json', async (request, response) => response.json(await findItems(request.query)))
app.get('/computes', async (request, response) => {
  await findItems(request.query)
  const prices = Array.from({ length: 4_000 }, (_, id) => ((id * 7_919) % 10_007) / 100)
  const rows = prices.sort((a, b) => a - b).map((price) => `<li>${price.toFixed(2)}</li>`)
  response.send(rows.slice(0, 100).join(''))
})
app.get('/blocks', (_request, response) => {
  block(30)
  response.send('x')
})
app.listen(address, reportListening)
