/** An HTTP app whose heap follows the healthy shape or the leak that SHAPE names. */

const { createServer } = require('node:http')
const { healthyShapes, leaks } = require('./shapes.cjs')

const { SHAPE, HEAP_MB, PORT } = process.env
const tickMs = 50
/** Measured on Node.js 20 and 24: a batch, and the heap of this app without any. */
const batchBytes = 102_500
const idleBytes = 4_000_000
/** Entries of a cache expire, so that a level heap has major collections too. */
const expiredBatchesPerTick = 1

/** Small rows make collections slow, and V8 gives up sooner. Large ones keep the suite cheap. */
const [rowsPerBatch, scoresPerRow] = SHAPE.startsWith('spike') ? [400, 16] : [25, 496]
const scores = Array(scoresPerRow).fill(0.5)
const createBatch = () =>
  Array.from({ length: rowsPerBatch }, (_, id) => ({
    id,
    name: `row ${id}`,
    scores: scores.slice(),
  }))

/** Counts ticks instead of time, so that a busy machine delays a shape but skips nothing of it. */
function followShape({ seconds, shareAt }) {
  const batches = []
  let tickCount = 0
  const timer = setInterval(() => {
    const second = (++tickCount * tickMs) / 1_000
    if (second > seconds) {
      clearInterval(timer)
      console.log(`the shape has ended with ${batches.length} batches`)
      return
    }
    const count = Math.max(0, (shareAt(second) * HEAP_MB * 2 ** 20 - idleBytes) / batchBytes)
    batches.splice(0, Math.max(expiredBatchesPerTick, batches.length - count))
    while (batches.length < count) batches.push(createBatch())
  }, tickMs)
}

const { leak, isOnTimer, responseMs = 5 } = leaks[SHAPE] ?? {}
if (leak === undefined) followShape(healthyShapes[SHAPE])
if (isOnTimer) setInterval(leak, 2 * tickMs)
createServer((_, response) => {
  if (!isOnTimer) leak?.()
  setTimeout(() => response.end(), responseMs)
}).listen(Number(PORT), '127.0.0.1')
