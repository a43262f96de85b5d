/** A hello-world app. It is also the old release of a deploy. */

import { createServer } from 'node:http'
import { address, reportListening } from './listen.mjs'

createServer((_request, response) => {
  response.end('hello world\n')
}).listen(address, reportListening)
