/** The page as an HTTP handler for preforkd. */

import { reportListening } from './listen.mjs'

export { renderPage as default } from './page.mjs'

reportListening()
