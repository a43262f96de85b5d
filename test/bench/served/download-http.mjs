/** The download as an HTTP handler for preforkd. */

import { bodyFor } from './download.mjs'
import { reportListening } from './listen.mjs'

export default function download(request, response) {
  response.end(bodyFor(request.url))
}

reportListening()
