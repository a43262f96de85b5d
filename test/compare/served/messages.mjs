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
const window = 256

async function preforkd(heard) {
  const { createPreforker } = await import(pathToFileURL(`${dist}/index.js`).href)
  const handler = fileURLToPath(new URL('./messages-kid.mjs', import.meta.url))
  const server = createPreforker({
    ...{ handler, messages: 'on', kids: Number(kids), slots: 8 },
    ...{ listen: '127.0.0.1:0', logLevel: 'warn' },
  })
  server.on('message', ({ type, data }) => heard(type, data))
  await server.start()
  return {
    flood: (milliseconds) => server.broadcast('flood', milliseconds),
    ask: (data) => server.ask(1, 'echo', data),
  }
}

async function withCluster(heard) {
  cluster.schedulingPolicy = kind === 'none' ? cluster.SCHED_NONE : cluster.SCHED_RR
  let echoed
  const workers = Array.from({ length: Number(kids) }, () => cluster.fork())
  cluster.on('message', (_, { type, data }) => (type === 'echo' ? echoed(data) : heard(type, data)))
  await Promise.all(workers.map((worker) => once(worker, 'listening')))
  const tell = (worker, type, data) => worker.send({ type, data })
  return {
    flood: (milliseconds) => workers.forEach((worker) => void tell(worker, 'flood', milliseconds)),
    ask: (data) =>
      new Promise((resolve) => {
        echoed = resolve
        tell(workers[0], 'echo', data)
      }),
  }
}

/** Runs in a node:cluster worker. */
function serve() {
  let open = 0
  let goOn = () => {}
  const send = (type, data) => {
    open++
    process.send({ type, data }, () => {
      open--
      goOn()
    })
    if (open < window) return undefined
    return new Promise((resolve) => {
      goOn = resolve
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
async function lead() {
  let ticks = 0
  let sent = 0
  let ended = 0
  let flooded = () => {}
  const heard = (type, data) => {
    if (type === 'tick') ticks++
    if (type !== 'flooded') return
    sent += data
    if (++ended === Number(kids)) flooded()
  }
  const program = await (kind === 'preforkd' ? preforkd(heard) : withCluster(heard))
  process.on('message', async (milliseconds) => {
    ticks = sent = ended = 0
    const begun = performance.now()
    const end = new Promise((resolve) => {
      flooded = resolve
    })
    program.flood(milliseconds)
    await end
    const perSecond = (1_000 * ticks) / (performance.now() - begun)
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

if (cluster.isWorker) serve()
else await lead()
