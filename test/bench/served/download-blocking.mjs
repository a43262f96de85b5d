/** The download as a blocking handler for preforkd. */

import { bodyFor } from './download.mjs'
import { reportListening } from './listen.mjs'

export default function download(connection) {
  connection.write(bodyFor(connection.read()))
}

reportListening()
