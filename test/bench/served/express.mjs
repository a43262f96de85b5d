/** A typical Express app. */

import express from 'express'
import { address, reportListening } from './listen.mjs'

const app = express()
app.get('/', (_request, response) => response.send('x'))
app.listen(address, reportListening)
