/** The download as a node:net server, in a network namespace of its own. */

import { createServer } from 'node:net'
import { sendBody } from './download.mjs'
import { address, reportListening } from './listen.mjs'

createServer(sendBody).listen(address.port, '0.0.0.0', reportListening)
