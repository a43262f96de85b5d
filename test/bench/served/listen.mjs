/** Where the apps listen, and how the benchmark learns that a worker does. */

import { appendFileSync } from 'node:fs'

export const address = { host: '127.0.0.1', port: Number(process.env.APP_PORT) }

/** Adds one byte to a file, because each process manager treats stdout differently. */
export function reportListening() {
  appendFileSync(process.env.LISTENING_FILE, '.')
}
