/** The app of express-memory.mjs as an HTTP handler for preforkd. */

import './young-generation.mjs'
import express from 'express'
import { reportListening } from './listen.mjs'

export default express().get('/', (_request, response) => response.send('x'))

reportListening()
