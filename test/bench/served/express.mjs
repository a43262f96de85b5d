/** A typical Express app. Requests to /slow block the event loop. */

import express from 'express'
import { block } from './block.mjs'
import { address, reportListening } from './listen.mjs'

const app = express()
app.get('/', (_request, response) => response.send('x'))
app.get('/slow', (_request, response) => {
  block(50)
  response.send('x')
})
app.listen(address, reportListening)
