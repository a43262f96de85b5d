/**
 * Serves the Next.js app of test/suites/programs, which the benchmark has built in the parent
 * folder.
 */

import { createServer } from 'node:http'
import next from 'next'
import { address, reportListening } from './listen.mjs'

const app = next({ dir: '../next-app' })
await app.prepare()
createServer(app.getRequestHandler()).listen(address, reportListening)
