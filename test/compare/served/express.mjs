/** A typical Express app that calls listen(). Requests to /slow block the process. */

import express from 'express'
import { block } from './tcp.mjs'

const app = express()
app.all('/fast', (_request, response) => response.send('x'))
app.all('/slow', (_request, response) => {
  block()
  response.send('x')
})
app.listen(Number(process.env.PORT), '127.0.0.1')
