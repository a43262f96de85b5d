/** The kid's side of `leakGuard`: its heap reserve, and the cost of its readings. */

import { execFile } from 'node:child_process'
import { copyFileSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type Test, test } from 'tap'
import { nativeFilePath } from '../../../src/system/native-files.js'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { freePorts, shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { cliPath, fixture, TestProcess } from '../../support/harness/test-process.js'

const preforkd = [cliPath, '--no-config', '--kids', '1']

async function start(t: Test, command: string[], preload: string) {
  const cwd = shortTempDirectory(t)
  const port = await freePorts(1)
  writeFileSync(join(cwd, 'preload.cjs'), preload)
  const flags = ['--max-old-space-size=32', '--expose-gc', '-r', './preload.cjs']
  const run = new TestProcess(
    [process.execPath, ...command, ...flags, fixture('listening/fills-heap.cjs')],
    { cwd, env: { PORT: `${port}` } },
  )
  t.teardown(() => run.killAll())
  await run.waitUntilListening(port)
  const initialLimit = await fetchBody(port, '/collect')
  /** Returns the MiB by which the limit was raised, or 0 if the process has crashed. */
  const leakToLimit = async (): Promise<number> => {
    for (;;) {
      const { status, text } = await sendRequest(port, { path: '/leak' })
      if (status !== 200) return 0
      if (text !== initialLimit) return Number(text) - Number(initialLimit)
    }
  }
  return { run, port, cwd, initialLimit, leakToLimit }
}

for (const [name, command] of Object.entries({ node: [], preforkd }))
  test(`${name}: a preloaded module gets its heap snapshot near the limit`, async (t) => {
    const preload = "require('node:v8').setHeapSnapshotNearHeapLimit(1)"
    const { cwd, leakToLimit } = await start(t, command, preload)
    await leakToLimit()
    t.match(readdirSync(cwd).join(), /\.heapsnapshot/)
  })

test('heap reserve: there is none beside a preloaded addon that uses the same callback', async (t) => {
  const addon = join(shortTempDirectory(t), 'profiler.node')
  copyFileSync(nativeFilePath('preforkd.node'), addon)
  const { leakToLimit } = await start(t, preforkd, `require(${JSON.stringify(addon)})`)
  t.equal(await leakToLimit(), 0)
})

test('heap reserve: neither a refused Buffer nor a preload of node:v8 uses it up', async (t) => {
  const { run, port, initialLimit, leakToLimit } = await start(t, preforkd, "require('node:v8')")
  for (let i = 0; i < 3; i++) {
    await fetchBody(port, '/refused')
    await waitUntil(async () => (await fetchBody(port, '/')) === initialLimit, 'the old limit')
  }
  t.equal(await leakToLimit(), 128)
  // The parent reports a leak once its samples show growth, and otherwise only after 30 s.
  await waitUntil(async () => {
    await sendRequest(port, { path: '/leak' })
    return run.lines(/running out of heap/).length > 0
  }, 'the report of the leak')
  t.match(
    run.lines(/running out of heap/)[0],
    /^kid 1 is running out of heap \([2-4]\d MB of 34 MB/,
  )
})

test('heap reserve: it takes at most half of what is free in a cgroup', async (t) => {
  const fakeCgroup = `
    const fs = require('node:fs')
    const { readFileSync } = fs
    const files = {
      '/proc/self/cgroup': '0::/',
      '/sys/fs/cgroup/memory.max': '${200 * 2 ** 20}',
      '/sys/fs/cgroup/memory.current': '${120 * 2 ** 20}',
      '/sys/fs/cgroup/memory.stat': '',
    }
    fs.readFileSync = (path, options) => files[path] ?? readFileSync(path, options)`
  const { leakToLimit } = await start(t, preforkd, fakeCgroup)
  const reserve = await leakToLimit()
  t.ok(reserve >= 24 && reserve <= 40, `${reserve} MiB of 80`)
})

test('heap readings: those of an idle heap near its limit do not keep V8 collecting', async (t) => {
  const args = ['--max-old-space-size=128', '--expose-gc', fixture('tight-heap.js')]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  const { majorCount, hasReported, heapShare } = JSON.parse(stdout)
  t.ok(heapShare > 0.8, `${heapShare} of the heap is used at the end`)
  t.ok(hasReported)
  // The first reading starts one or two. If each got a reading, there would be dozens.
  t.ok(majorCount <= 3, `${majorCount} major collections in 3 s`)
})
