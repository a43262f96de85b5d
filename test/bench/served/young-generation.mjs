/** Records the resident size of V8's young generation in this worker, which may be a thread. */

import { appendFileSync } from 'node:fs'
import { getHeapSpaceStatistics } from 'node:v8'
import { threadId } from 'node:worker_threads'

const intervalMs = 500

setInterval(() => {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')
  const line = `${process.pid} ${threadId} ${space.physical_space_size}\n`
  appendFileSync(process.env.YOUNG_GENERATION_FILE, line)
}, intervalMs).unref()
