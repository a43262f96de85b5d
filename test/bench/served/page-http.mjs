/** Serves the page with node:http. */

import { createServer } from 'node:http'
import { address, reportListening } from './listen.mjs'
import { renderPage } from './page.mjs'

createServer(renderPage).listen(address, reportListening)
