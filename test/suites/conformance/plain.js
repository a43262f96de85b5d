// Serves an app without preforkd (node plain.js APP.js), and logs the same `ready` line as
// preforkd.

import { createServer } from 'node:http'
import { pathToFileURL } from 'node:url'

const { default: app } = await import(pathToFileURL(process.argv[2]).href)
const listenOptions = { port: 0, host: '127.0.0.1' }
let server
if (typeof app === 'function') {
  server = createServer(app).listen(listenOptions, logReady)
} else if (typeof app.callback === 'function') {
  server = app.listen(listenOptions, logReady)
} else {
  await app.listen(listenOptions)
  server = app.server
  logReady()
}

function logReady() {
  // The same value as servers.ts gives preforkd. On a busy machine, some probes take longer than
  // the default of 5 s.
  server.keepAliveTimeout = 60_000
  const addresses = [`${listenOptions.host}:${server.address().port}`]
  console.error(JSON.stringify({ level: 30, msg: `ready: ${addresses}`, addresses }))
}

// Also exit if the test process is killed.
for (const event of ['SIGTERM', 'disconnect']) process.once(event, () => process.exit())
