/** For kids: at SIGURG they collect their garbage, and note how many bytes are left, in a file with their pid in FAULTS_WEIGHTS. */

const { renameSync, writeFileSync } = require('node:fs')

process.on('SIGURG', () => {
  // Buffers that the first collection finds are counted until the second.
  globalThis.gc()
  globalThis.gc()
  const { heapUsed, external } = process.memoryUsage()
  const file = `${process.env.FAULTS_WEIGHTS}/${process.pid}`
  writeFileSync(`${file}.new`, `${heapUsed + external}`)
  renameSync(`${file}.new`, file)
})
