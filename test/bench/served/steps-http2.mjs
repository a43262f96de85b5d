/** Serves the harm matrix with node:http2. */

import { createServer } from 'node:http2'
import { address, reportListening } from './listen.mjs'
import { runSteps } from './steps.mjs'

createServer(runSteps).listen(address, reportListening)
