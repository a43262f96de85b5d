/** The app of the harm matrix. A request's path lists its steps, as in `/wait-10/block-20`. */

import { once } from 'node:events'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { block } from './block.mjs'

let freeConnections = 4
const waitingQueries = []

async function inSlices(totalMs, sliceMs) {
  for (const until = performance.now() + totalMs; performance.now() < until; await nextTurn())
    block(sliceMs)
}

/** Each step takes its duration in milliseconds. */
const steps = {
  wait: (ms) => sleep(ms),
  block,
  /** Waits for a database, through a connection pool with an unbounded queue. */
  async query(ms) {
    if (freeConnections-- <= 0) await new Promise((resolve) => waitingQueries.push(resolve))
    await sleep(ms)
    freeConnections++
    waitingQueries.shift()?.()
  },
  export: (ms) => inSlices(ms, 5),
  batch: (ms) => inSlices(ms, 150),
  /** Sends a chunk of the response every 100 ms. */
  async stream(ms, _request, response) {
    for (let sentMs = 0; sentMs < ms; sentMs += 100) {
      response.write('data\n')
      await sleep(100)
    }
  },
  upload: (_ms, request) => once(request.resume(), 'end').catch(() => {}),
}

export async function runSteps(request, response) {
  for (const step of request.url.split('/').filter(Boolean)) {
    const [name, ms] = step.split('-')
    const pending = steps[name](Number(ms), request, response)
    if (pending !== undefined) await pending
  }
  response.end('done\n')
}
