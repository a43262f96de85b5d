/** A release that works. */

import { createServer } from 'node:http'
import { address, reportListening } from './listen.mjs'

createServer((_request, response) => {
  response.end('new release\n')
}).listen(address, reportListening)
