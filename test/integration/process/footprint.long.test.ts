/**
 * What keeps parent and kids small and quick to start. The figures themselves are benchmarks: see
 * docs/reference/performance.md.
 */

import { readFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { isTestedNodeVersion } from '../../../src/kid/lifecycle/node-internals.js'
import { hasFacility } from '../../../src/system/facilities.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { type CliRun, type RunOptions, startServer } from '../../support/harness/run.js'

/** Serves the value of `expression` as JSON. Returns a function that makes one request. */
async function serveValue(t: Test, expression: string, args: string[] = [], options?: RunOptions) {
  const deploy = new DeployDirectory(t)
  deploy.write(
    `require('node:http')
      .createServer((request, response) => response.end(JSON.stringify(${expression})))
      .listen(3000)`,
    'app.cjs',
  )
  const run = await startServer(t, [...args, deploy.path('app.cjs')], options)
  return { run, ask: (method = 'GET') => request(run, method) }
}

async function request(run: CliRun, method: string) {
  const send = `${method} / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`
  return JSON.parse((await run.exchange({ send })).split('\r\n\r\n')[1] ?? '')
}

/** Flags for a preload, which runs in the parent and in its kids. */
function preload(t: Test, source: string, otherFlags: string[] = []): RunOptions {
  const deploy = new DeployDirectory(t)
  deploy.write(source, 'preload.cjs')
  return { flags: ['--require', deploy.path('preload.cjs'), ...otherFlags] }
}

test('a kid of a plain HTTP app loads none of the large built-in modules', async (t) => {
  const { run, ask } = await serveValue(t, 'process.moduleLoadList')
  const loaded: string[] = await ask()
  const unwanted = ['http2', 'https', 'inspector', 'readline', 'tty', 'zlib']
  // On any other release, the first kid loads these to probe their internals.
  if (isTestedNodeVersion(process.versions.node)) unwanted.push('crypto', 'tls')
  // An `import` of node:fs would load it.
  unwanted.push('internal/fs/streams')
  t.ok(loaded.includes('NativeModule http'), 'the list has the expected format')
  t.strictSame(
    unwanted.filter((name) => loaded.includes(`NativeModule ${name}`)),
    [],
  )
  await run.stop(t)
})

test('the parent loads no package from disk, and no built-in module that it does not use', async (t) => {
  const deploy = new DeployDirectory(t)
  const report = deploy.path('loaded.json')
  const recordAtFirstSpawn = `
    const childProcess = require('node:child_process')
    const { spawn } = childProcess
    childProcess.spawn = (...args) => {
      childProcess.spawn = spawn
      const loaded = [...process.moduleLoadList, ...Object.keys(require.cache)]
      require('node:fs').writeFileSync(${JSON.stringify(report)}, JSON.stringify(loaded))
      return spawn(...args)
    }`
  const { run } = await serveValue(t, '0', [], preload(t, recordAtFirstSpawn))
  const loaded: string[] = JSON.parse(readFileSync(report, 'utf8'))
  t.ok(loaded.includes('NativeModule net'), 'the list has the expected format')
  const unwanted = /^NativeModule (http|http2|readline|tls|zlib)$|node_modules\/(pino|commander)\//
  t.strictSame(
    loaded.filter((name) => unwanted.test(name)),
    [],
  )
  await run.stop(t)
})

const recordCodeCache = `
  const vm = require('node:vm')
  const { compileFunction } = vm
  vm.compileFunction = (...args) => {
    const compiled = compileFunction(...args)
    globalThis.isRejected = compiled.cachedDataRejected
    return compiled
  }`

for (const [title, args, isRejected] of [
  ["a kid starts from the parent's code cache", [], false],
  ['a kid with other V8 flags starts without it', ['--node-args=--no-opt'], true],
  ['none is made for kids with a heap limit', ['--node-args=--max-old-space-size=200'], null],
] as const) {
  test(`code cache: ${title}, and its stack traces have preforkd's function names`, {
    skip: isRejected !== null && !hasFacility('memfd') && 'needs memfd_create',
  }, async (t) => {
    const { run, ask } = await serveValue(
      t,
      '[globalThis.isRejected, new Error().stack]',
      [...args],
      preload(t, recordCodeCache),
    )
    const [actual, stack] = await ask()
    t.equal(actual, isRejected)
    t.match(stack, /at dispatchRequest \(preforkd\/dist\/kid\.cjs:\d+:\d{1,3}\)/)
    await run.stop(t)
  })
}

for (const method of ['GET', 'POST']) {
  test(`a finished ${method} request does not reach V8's old generation`, async (t) => {
    const requestKib = 80
    const requestCount = 200
    const { run, ask } = await serveValue(
      t,
      `(request.session = new Array(${(requestKib * 1_024) / 8}).fill(0.5),
        require('node:v8').getHeapSpaceStatistics().find((space) => space.space_name === 'old_space').space_used_size)`,
    )
    let promotedKib = 0
    let previous = await ask(method)
    for (let i = 0; i < requestCount; i++) {
      const used = await ask(method)
      promotedKib += Math.max(0, used - previous) / 1_024
      previous = used
    }
    t.ok(promotedKib < (requestKib * requestCount) / 3, `${promotedKib} KiB were promoted`)
    await run.stop(t)
  })
}

test("V8's young generation stays small in the parent, but may grow in an app", async (t) => {
  const source = `
    globalThis.youngMib = () => {
      const survivors = Array.from({ length: 500_000 }, (_, index) => ({ index }))
      const spaces = require('node:v8').getHeapSpaceStatistics()
      return spaces.find((space) => space.space_name === 'new_space').space_size / 2 ** 20
    }
    process.on('SIGURG', () => console.error('young: ' + youngMib() + ' MiB'))`
  // On Node.js 26, the young generation may exceed its capacity during incremental marking.
  const options = preload(t, source, ['--no-incremental-marking'])
  const { run, ask } = await serveValue(t, '[youngMib(), typeof gc]', [], options)
  run.signal('SIGURG')
  await run.waitForOutput(' MiB')
  const parentMib = Number(/young: (\S+)/.exec(run.stderr)?.[1])
  const [kidMib, gcType] = await ask()
  t.ok(parentMib <= 8, `the parent has ${parentMib} MiB`)
  t.ok(kidMib > 8, `the kid has ${kidMib} MiB`)
  t.equal(gcType, 'undefined')
  await run.stop(t)
})

/** `countLiveTicks()` counts the finished entries of the `nextTick` queue that survive a GC. */
const trackTicks = `
  const ticks = []
  const { createHook, executionAsyncResource } = require('node:async_hooks')
  const after = () => {
    const resource = executionAsyncResource()
    if ('callback' in resource && 'args' in resource) ticks.push(new WeakRef(resource))
  }
  createHook({ after }).enable()
  globalThis.countLiveTicks = () => {
    require('node:v8').setFlagsFromString('--expose-gc')
    require('node:vm').runInNewContext('gc')()
    return ticks.filter((tick) => tick.deref()).length
  }`

test('a kid keeps an entry of the nextTick queue alive, and so its hidden class', async (t) => {
  const { run, ask } = await serveValue(
    t,
    'countLiveTicks()',
    ['--kids', '1'],
    preload(t, trackTicks),
  )
  t.equal(await ask(), 1)
  await run.stop(t)
})
