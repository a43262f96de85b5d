/**
 * The request handler of the overload benchmark: Next.js if NEXT_APP names its folder, or else a
 * synthetic page.
 */

import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { threadId } from 'node:worker_threads'

const { ADDRESS, NEXT_APP, PACKAGES } = process.env

/** Loads a package that the benchmark has installed outside the project. */
export const requirePackage = createRequire(`${PACKAGES}/`)

export const listenOptions = /^\d+$/.test(ADDRESS)
  ? { host: '127.0.0.1', port: Number(ADDRESS) }
  : { path: ADDRESS }

const neverNotified = new Int32Array(new SharedArrayBuffer(4))

/**
 * Two queries of 10 ms, each followed by 20 ms of rendering, so one process serves 25 requests per
 * second. The rendering blocks the event loop without using a CPU, so several servers can be
 * measured at once.
 */
async function synthetic(_request, response) {
  for (let part = 0; part < 2; part++) {
    await sleep(10)
    Atomics.wait(neverNotified, 0, 0, 20)
  }
  response.end('done\n')
}

async function loadNext() {
  const app = requirePackage('next')({ dir: NEXT_APP })
  await app.prepare()
  return app.getRequestHandler()
}

const render = NEXT_APP ? await loadNext() : synthetic

export function page(request, response) {
  // The warm-up uses this header to wait until every worker has responded.
  response.setHeader('x-worker', `${process.pid}.${threadId}`)
  return render(request, response)
}
