/** The page in a plain server of node:http. */

import http from 'node:http'
import { listenOptions, page } from './page.mjs'

http.createServer(page).listen(listenOptions)
