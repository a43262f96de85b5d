/** The download as a TCP handler for preforkd. */

import { reportListening } from './listen.mjs'

export { sendBody as default } from './download.mjs'

reportListening()
