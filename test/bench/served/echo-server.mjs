/** The TCP echo as a node:net server. */

import { createServer } from 'node:net'
import { echo } from './echo.mjs'
import { address, reportListening } from './listen.mjs'

createServer(echo).listen(address, reportListening)
