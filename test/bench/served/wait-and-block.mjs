/** An Express app whose requests first wait, as for a query. The slow ones then block. */

import { setTimeout as sleep } from 'node:timers/promises'
import express from 'express'
import { block } from './block.mjs'
import { address, reportListening } from './listen.mjs'

const app = express()
app.get('/{:speed/:waitMs}', async ({ params }, response) => {
  const waitMs = Number(params.waitMs ?? 0)
  if (waitMs > 0) await sleep(waitMs)
  if (params.speed === 'slow') block(50)
  response.send('x')
})
app.listen(address, reportListening)
