/** What a memory shortage does to a kid that has drained for longer than `stopTimeout`. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { type CliRun, startServer } from '../../support/harness/run.js'

/** Shows the parent a machine without free memory once the file `short` exists. */
const fakeMemory = `
  const fs = require('node:fs')
  const { readFileSync } = fs
  fs.readFileSync = (path, ...rest) =>
    path === '/proc/meminfo' && fs.existsSync(__dirname + '/short')
      ? 'MemTotal: 4000000 kB\\nMemAvailable: 1 kB\\n'
      : readFileSync(path, ...rest)
  require('node:module').syncBuiltinESMExports()`

/** Never ends a response. Only the kid that has a client runs `onSignal`. */
const appWith = (onSignal: string) => `
  require('node:http').createServer((_, response) => {
    process.on('SIGTERM', async () => { console.log('got SIGTERM'); ${onSignal} })
    response.write('begun')
  }).listen(0, '127.0.0.1')`

async function start(t: Test, source: string, args: readonly string[]) {
  const cwd = shortTempDirectory(t)
  writeFileSync(join(cwd, 'memory.cjs'), fakeMemory)
  writeFileSync(join(cwd, 'server.cjs'), source)
  const timeouts = ['--stop-timeout', '1s', '--leave-timeout', '10m']
  const run = await startServer(t, [...timeouts, ...args], { cwd, flags: ['-r', './memory.cjs'] })
  const reloadAndExhaustMemory = async () => {
    run.signal('SIGHUP')
    await run.logged(/^reloaded/)
    writeFileSync(join(cwd, 'short'), '')
    await run.logged(/^kid 1 leaves: memory is short/)
  }
  return { run, reloadAndExhaustMemory }
}

async function quit(t: Test, run: CliRun): Promise<void> {
  run.signal('SIGQUIT')
  await run.end(t)
}

test('memory shortage', { jobs: 3 }, async (t) => {
  for (const [title, onSignal, lastLine] of [
    ['waits', 'await new Promise(() => {})', /the shutdown is out of time/],
    ['blocks', 'for (;;);', /^killed kid 1.*\(memory is short\)/],
  ] as const) {
    void t.test(`an app gets SIGTERM, and no advice if its listener ${title}`, async (t) => {
      const { run, reloadAndExhaustMemory } = await start(t, appWith(onSignal), ['server.cjs'])
      const client = run.client({ send: 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n' })
      await client.waitFor(/begun/)
      await reloadAndExhaustMemory()
      await run.waitForOutput('got SIGTERM')
      await run.logged(lastLine)
      await client.outcome
      t.strictSame(run.lines(/leaveTimeout gives/), [])
      await quit(t, run)
    })
  }

  void t.test('a server that ignores SIGTERM gets SIGQUIT', async (t) => {
    const source = `
      process.on('SIGTERM', () => {})
      process.on('SIGQUIT', () => { console.log('got SIGQUIT'); process.exit() })
      setInterval(() => {}, 1000)
      console.log('has listeners')`
    const args = ['--server', `${process.execPath} server.cjs`]
    const { run, reloadAndExhaustMemory } = await start(t, source, args)
    await run.waitForOutput('has listeners')
    await reloadAndExhaustMemory()
    await run.waitForOutput('got SIGQUIT')
    await quit(t, run)
  })
})
