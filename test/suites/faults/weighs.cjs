/**
 * A preload for kids. On SIGURG it collects garbage and writes the remaining heap size to a file
 * named after its pid in FAULTS_WEIGHTS.
 */

const { renameSync, writeFileSync } = require('node:fs')

process.on('SIGURG', () => {
  // Collect twice, because buffers that the first collection finds are counted until the second.
  globalThis.gc()
  globalThis.gc()
  const { heapUsed, external } = process.memoryUsage()
  const file = `${process.env.FAULTS_WEIGHTS}/${process.pid}`
  writeFileSync(`${file}.new`, `${heapUsed + external}`)
  renameSync(`${file}.new`, file)
})
