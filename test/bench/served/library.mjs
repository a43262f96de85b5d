/** Runs options.json with the library. Usage: library.mjs LIBRARY ADDRESS */

import { readFileSync } from 'node:fs'

const [library, listen] = process.argv.slice(2)
const { createPreforker } = await import(library)
const server = createPreforker({ ...JSON.parse(readFileSync('options.json', 'utf8')), listen })
process.once('SIGQUIT', () => server.stop())
await server.start()
