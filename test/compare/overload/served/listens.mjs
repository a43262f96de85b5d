/** Serves the page with a plain node:http server. */

import http from 'node:http'
import { listenOptions, page } from './page.mjs'

http.createServer(page).listen(listenOptions)
