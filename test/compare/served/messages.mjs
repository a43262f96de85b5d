/**
 * The parent's side of the messaging benchmark, with preforkd or node:cluster. Forked by
 * messages.ts with the arguments preforkd|rr|none DIST KIDS.
 */

import cluster from 'node:cluster'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { fileURLToPath, pathToFileURL } from 'node:url'
import handle, { flood } from './messages-kid.mjs'

const [kind, dist, kids] = process.argv.slice(2)
process.on('disconnect', () => process.exit())

/** How many node:cluster messages may be in flight before the sender waits. */
const maxInFlight = 256

async function startPreforkd(onMessage) {
  const { createPreforker } = await import(pathToFileURL(`${dist}/index.js`).href)
  const handler = fileURLToPath(new URL('./messages-kid.mjs', import.meta.url))
  const server = createPreforker({
    handler,
    messages: 'on',
    kids: Number(kids),
    slots: 8,
    listen: '127.0.0.1:0',
    logLevel: 'warn',
  })
  server.on('message', ({ type, data }) => onMessage(type, data))
  await server.start()
  return {
    flood: (milliseconds) => server.broadcast('flood', milliseconds),
    ask: (data) => server.ask(1, 'echo', data),
  }
}

async function startCluster(onMessage) {
  cluster.schedulingPolicy = kind === 'none' ? cluster.SCHED_NONE : cluster.SCHED_RR
  let echoed
  const workers = Array.from({ length: Number(kids) }, () => cluster.fork())
  cluster.on('message', (_, { type, data }) =>
    type === 'echo' ? echoed(data) : onMessage(type, data),
  )
  await Promise.all(workers.map((worker) => once(worker, 'listening')))
  const sendToWorker = (worker, type, data) => worker.send({ type, data })
  return {
    flood: (milliseconds) =>
      workers.forEach((worker) => void sendToWorker(worker, 'flood', milliseconds)),
    ask: (data) =>
      new Promise((resolve) => {
        echoed = resolve
        sendToWorker(workers[0], 'echo', data)
      }),
  }
}

/** Runs in a node:cluster worker. */
function runWorker() {
  let inFlight = 0
  let resume = () => {}
  const send = (type, data) => {
    inFlight++
    process.send({ type, data }, () => {
      inFlight--
      resume()
    })
    if (inFlight < maxInFlight) return undefined
    return new Promise((resolve) => {
      resume = resolve
    })
  }
  process.on('message', ({ type, data }) =>
    type === 'echo' ? process.send({ type, data }) : flood(data, send),
  )
  createServer(handle).listen(0, '127.0.0.1')
}

/**
 * Runs one measurement for each message from the benchmark, which holds its duration in
 * milliseconds.
 */
async function runPrimary() {
  let ticks = 0
  let sent = 0
  let ended = 0
  let flooded = () => {}
  const onMessage = (type, data) => {
    if (type === 'tick') ticks++
    if (type !== 'flooded') return
    sent += data
    if (++ended === Number(kids)) flooded()
  }
  const program = await (kind === 'preforkd' ? startPreforkd(onMessage) : startCluster(onMessage))
  process.on('message', async (milliseconds) => {
    ticks = sent = ended = 0
    const startedAt = performance.now()
    const end = new Promise((resolve) => {
      flooded = resolve
    })
    program.flood(milliseconds)
    await end
    const perSecond = (1_000 * ticks) / (performance.now() - startedAt)
    const times = []
    const until = performance.now() + milliseconds
    for (let now = performance.now(); now < until; ) {
      await program.ask({ number: times.length })
      const then = performance.now()
      times.push(1_000 * (then - now))
      now = then
    }
    process.send({ perSecond, lost: sent - ticks, times })
  })
  process.send('up')
}

if (cluster.isWorker) runWorker()
else await runPrimary()
