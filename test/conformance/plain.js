// Serves an app as its framework does by itself: node plain.js APP.js; says that it is ready as preforkd does.

import { createServer } from 'node:http'
import { pathToFileURL } from 'node:url'

const { default: app } = await import(pathToFileURL(process.argv[2]).href)
const where = { port: 0, host: '127.0.0.1' }
let server
if (typeof app === 'function') {
  server = createServer(app).listen(where, ready)
} else if (typeof app.callback === 'function') {
  server = app.listen(where, ready)
} else {
  await app.listen(where)
  server = app.server
  ready()
}

function ready() {
  // As servers.ts has it for preforkd: a busy machine may need longer for some probes than the five seconds of Node.js.
  server.keepAliveTimeout = 60_000
  const addresses = [`${where.host}:${server.address().port}`]
  console.error(JSON.stringify({ level: 30, msg: `ready: ${addresses}`, addresses }))
}

// Whoever has started it may be killed.
for (const event of ['SIGTERM', 'disconnect']) process.once(event, () => process.exit())
