/** What a line of an app's output costs the parent, if the log is a socket as under systemd. */

import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { readVoluntarySwitches } from '../../../src/system/processes/scheduling-counters.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { posixSkipReason } from '../../support/harness/posix-only.js'
import { startServer } from '../../support/harness/run.js'

const lineCount = 300
const title = 'log: a lone line wakes no thread of the parent, and a burst stays in order'

/** Prints as many lines as a client sends bytes. */
const appSource = `let count = 0
require('node:net')
  .createServer((socket) => socket.on('data', (bytes) => bytes.forEach(() => console.log('line ' + ++count))))
  .listen(0)`

test(title, { skip: posixSkipReason(title) }, async (t) => {
  const app = join(shortTempDirectory(t), 'app.cjs')
  writeFileSync(app, appSource)
  const run = await startServer(t, [app])
  const countThreadWakeups = () =>
    readdirSync(`/proc/${run.pid}/task`)
      .map(Number)
      .filter((tid) => tid !== run.pid)
      .reduce((sum, tid) => sum + readVoluntarySwitches(tid), 0)
  const client = run.client()
  const before = countThreadWakeups()
  for (let count = 1; count <= lineCount; count++) {
    client.send('x')
    await run.waitForOutput(`"line ${count}"`)
  }
  const wakeups = countThreadWakeups() - before
  // V8's compiler and garbage collector have threads too.
  t.ok(wakeups < lineCount / 2, `${wakeups} wakeups for ${lineCount} lines`)
  client.send('x'.repeat(lineCount))
  await run.waitForOutput(`"line ${2 * lineCount}"`)
  t.strictSame(
    run.stderr.match(/(?<="line )\d+/g)?.map(Number),
    Array.from({ length: 2 * lineCount }, (_, i) => i + 1),
  )
})
