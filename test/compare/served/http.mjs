/** The HTTP request handler that all benchmark candidates serve. */

import { block } from './tcp.mjs'

export default function app(request, response) {
  if (request.url.startsWith('/slow')) block()
  // ab speaks HTTP/1.0, for which Node.js uses keep-alive only if the response has a
  // Content-Length.
  response.writeHead(200, { 'Content-Length': 1 }).end('x')
}
