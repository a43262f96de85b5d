/** The page of the overload benchmark. */

import { setTimeout as sleep } from 'node:timers/promises'
import { block } from './block.mjs'

/** Two queries, each followed by rendering. One process serves at most 25 requests per second. */
export async function renderPage(_request, response) {
  for (let part = 0; part < 2; part++) {
    await sleep(10)
    block(20)
  }
  response.end('done\n')
}
