/** The TCP echo as a handler for preforkd. */

import { reportListening } from './listen.mjs'

export { echo as default } from './echo.mjs'

reportListening()
