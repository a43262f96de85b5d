/** A release that starts, but answers every request with 500. */

import { createServer } from 'node:http'
import { address, reportListening } from './listen.mjs'

createServer((_request, response) => {
  response.statusCode = 500
  response.end('new release\n')
}).listen(address, reportListening)
