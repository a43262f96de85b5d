/** Serves the harm matrix with node:http. */

import { createServer } from 'node:http'
import { address, reportListening } from './listen.mjs'
import { runSteps } from './steps.mjs'

createServer(runSteps).listen(address, reportListening)
