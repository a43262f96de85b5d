/** How the heap of a healthy app moves, and the ways in which other apps leak. */

const { EventEmitter } = require('node:events')

/** Takes pairs of a second and the live share of the heap limit, and joins them by straight lines. */
const line = (...points) => ({
  seconds: points.at(-1)[0],
  shareAt(second) {
    const index = points.findIndex(([at]) => at >= second)
    const [[fromAt, from], [toAt, to]] = [points[index - 1] ?? [0, 0], points[index]]
    return from + ((to - from) * (second - fromAt)) / (toAt - fromAt)
  },
})
const plateau = (share) => line([3, share], [15, share])

/** Plain Node.js survives most of these. The rest are not held against preforkd. */
// biome-ignore format: one row a line
exports.healthyShapes = {
  'plateau at 50%': plateau(0.5),
  'plateau at 60%': plateau(0.6),
  'plateau at 70%': plateau(0.7),
  'plateau at 80%': plateau(0.8),
  'plateau at 85%': plateau(0.85),
  'sawtooth from 20 to 70%': line([4, 0.7], [4.1, 0.2], [8, 0.7], [8.1, 0.2], [12, 0.7], [12.1, 0.2], [16, 0.7]),
  'sawtooth from 60 to 85%': line([4, 0.85], [4.1, 0.6], [8, 0.85], [8.1, 0.6], [12, 0.85], [12.1, 0.6], [16, 0.85]),
  'spike from 10 to 80%': line([3, 0.1], [5, 0.8], [7, 0.8], [7.1, 0.1], [12, 0.1]),
  'spike from 50 to 90%': line([2, 0.5], [5, 0.5], [7, 0.9], [7.5, 0.9], [7.6, 0.5], [12, 0.5]),
  'imports to 45, 65 and 85%': line([1, 0.45], [11, 0.45], [12, 0.65], [23, 0.65], [24, 0.85], [35, 0.85]),
  'warm-up to 70% in 50 s': line([2, 0.4], [50, 0.7], [55, 0.7]),
  'warm-up to 85% in 50 s': line([2, 0.4], [50, 0.85], [55, 0.85]),
  // The spike comes while the rising heap is being sampled.
  'warm-up to 60%, then a spike to 85%': line([2, 0.4], [36, 0.6], [37, 0.85], [39, 0.85], [39.1, 0.6], [42, 0.6]),
}

const visits = []
const sessions = new Map()
const bus = new EventEmitter().setMaxListeners(0)
const journal = { text: '' }

/**
 * Each `leak` keeps about 800 KB, and the log must name it. It runs for each request, or else on a
 * timer.
 */
exports.leaks = {
  'an array of objects': {
    leak: function rememberVisits() {
      for (let count = 0; count < 200; count++) visits.push({ scores: Array(500).fill(0.5) })
    },
  },
  'a Map without eviction': {
    leak: function rememberSessions() {
      for (let count = 0; count < 1_000; count++) sessions.set(sessions.size, Array(90).fill(0.5))
    },
  },
  'listeners, with requests of 2 s': {
    responseMs: 2_000,
    leak: function addListeners() {
      for (let count = 0; count < 100; count++) {
        const state = Array(1_000).fill(0.5)
        bus.on('change', () => state)
      }
    },
  },
  'a string that a timer extends': {
    isOnTimer: true,
    leak: function extendJournal() {
      for (let count = 0; count < 100; count++)
        journal.text += `${count}`.padEnd(8_000).toUpperCase()
    },
  },
}
