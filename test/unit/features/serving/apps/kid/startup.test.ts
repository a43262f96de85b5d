/** The parts of a kid's startup: exports, failures, jobs and ticket keys. */

import { Server } from 'node:net'
import { createServer as createTlsServer, type TlsOptions } from 'node:tls'
import { type Test, test } from 'tap'
import { exitWhenIdle } from '../../../../../../src/features/serving/apps/kid/clientless-app.js'
import {
  adviseOnExport,
  importApp,
} from '../../../../../../src/features/serving/apps/kid/entry-module.js'
import { reportStartupFailures } from '../../../../../../src/features/serving/apps/kid/startup-failure.js'
import { shareTicketKeys } from '../../../../../../src/features/serving/apps/kid/tls-ticket-keys.js'
import { TicketKeys } from '../../../../../../src/features/serving/apps/parent/tls-ticket-keys.js'
import type { Channel } from '../../../../../../src/features/serving/messages/ipc/channel.js'
import {
  commonJsEntryMark,
  startFailurePrefix,
} from '../../../../../../src/protocol/kid-settings.js'
import { shortTempDirectory } from '../../../../../support/harness/addresses.js'
import { writeFiles } from '../write-files.js'
import { restoreListeners, restoreProperties } from './restore-globals.js'

/** Returns a function that calls the listeners for `event` which were added after this call. */
function watchProcessEvent(t: Test, event: string): (...args: unknown[]) => number {
  const emitter: NodeJS.EventEmitter = process
  const before = emitter.listeners(event)
  restoreListeners(t, emitter, event)
  return (...args) =>
    emitter
      .listeners(event)
      .filter((listener) => !before.includes(listener))
      .map((listener) => listener(...args)).length
}

test("startup failure: names the user's frame, and strips internal ones", async (t) => {
  const throwUncaught = watchProcessEvent(t, 'uncaughtExceptionMonitor')
  const emptyLoop = watchProcessEvent(t, 'beforeExit')
  const stopReporting = reportStartupFailures('app.js', () => 'has ended')
  const report = (error: unknown, { handlerCount = 0, isCaptured = false } = {}) => {
    const captures = [
      t.capture(process.stderr, 'write'),
      t.capture(process, 'listenerCount', () => handlerCount),
      t.capture(process, 'hasUncaughtExceptionCaptureCallback', () => isCaptured),
    ] as const
    throwUncaught(error)
    for (const capture of captures) capture.restore()
    return captures[0].args().join()
  }
  const internal = '    at run (node:internal/main:1:1)'
  const library = '    at f (/app/node_modules/a.js:2:1)'
  for (const [frames, location] of [
    [[library, '    at /app/b.js:3:1'], ', at /app/b.js:3'],
    [['    at g (file:///app/c%20d.js:4:1)'], ', at /app/c d.js:4'],
    [[library], ', at /app/node_modules/a.js:2'],
    [[], ''],
  ] as const) {
    const error = Object.assign(new Error('no'), {
      stack: ['Error: no', internal, ...frames].join('\n'),
    })
    t.equal(report(error), `${startFailurePrefix}app.js failed: Error: no${location}\n`)
    t.equal(error.stack, ['Error: no', ...frames].join('\n'))
  }
  for (const error of [null, Object.assign(new Error('no'), { stack: undefined })]) {
    t.match(report(error), /app\.js failed: (null|Error: no)\n$/)
  }
  t.strictSame([report('a', { handlerCount: 1 }), report('a', { isCaptured: true })], ['', ''])
  stopReporting()
  t.strictSame([throwUncaught('a'), emptyLoop()], [0, 0])
})

/** Starts a job whose event loop is then idle for `idleMs`. */
function startJob(
  t: Test,
  { autoRestart = 'on', isWorker = false, hasFailed = false, isNeeded = false, idleMs = 0 },
) {
  const emptyLoop = watchProcessEvent(t, 'beforeExit')
  const calls: string[] = []
  const controller = new AbortController()
  const kid = {
    loop: { commandWatcher: { ref: () => calls.push('ref'), unref: () => calls.push('unref') } },
    handleDependencies: { signal: controller.signal },
    startupInfo: { settings: { autoRestart } },
    notifications: { send: ({ type }: { type: string }) => calls.push(type) },
    handle: { log: { info: () => calls.push('log') } },
  }
  const onUp = () => exitWhenIdle(kid as never, { idleMs, isWorker, hasFailed }, () => isNeeded)
  return { calls, controller, onUp, emptyLoop }
}

for (const [title, job, expected] of [
  ['a one-off script stays', { idleMs: 99 }, ['ref', 'appFinished', 'log']],
  ['a program that has waited exits', { idleMs: 100 }, []],
  ['a program that has failed exits', { hasFailed: true }, []],
  ['the successor of a worker exits', { isWorker: true }, []],
  ['a script exits if it is not restarted', { autoRestart: 'off' }, []],
  ['a primary stays for its workers', { idleMs: 100, isNeeded: true }, ['ref']],
] as const) {
  test(`job with an empty event loop: ${title}`, async (t) => {
    const { calls, onUp, emptyLoop } = startJob(t, job)
    onUp()
    for (const _ of [1, 2]) emptyLoop()
    t.strictSame(calls, ['unref', ...expected])
  })
}

test('background job: a draining kid stays alive for its shutdown even with an empty event loop', async (t) => {
  const { calls, controller, onUp, emptyLoop } = startJob(t, {})
  onUp()
  controller.abort()
  onUp()
  t.strictSame([emptyLoop(), calls], [0, ['unref', 'ref']])
})

test('importApp: reads a CommonJS entry without running it again', async (t) => {
  const load = async (url: string) => ({ default: url })
  t.strictSame(await importApp('/a b.js', load), { default: 'file:///a%20b.js' })
  const mark = Symbol.for(commonJsEntryMark)
  restoreProperties(t, process, ['mainModule', mark])
  const directory = shortTempDirectory(t)
  writeFiles(directory, { 'app.js': 'module.exports.teardown = teardown' })
  const importEntry = (exports: unknown, loaded = true) => {
    const result = importApp('', load)
    // Node.js starts the program after the kid is set up.
    const mainModule = { exports, loaded, filename: `${directory}/app.js` }
    Object.assign(process, { [mark]: true, mainModule })
    return result
  }
  const hooks = { setup() {}, teardown() {} }
  const keysOf = async (exports: unknown) => Object.keys(await importEntry(exports))
  t.strictSame(await keysOf(hooks), ['setup', 'teardown', 'default'])
  t.strictSame(await keysOf(Object.assign(new Server(), hooks)), ['teardown', 'default'])
  for (const exports of [{}, null]) t.strictSame(await keysOf(exports), ['default'])
  await t.rejects(importEntry({}, false), /has thrown an error while it loaded/)
})

test('adviseOnExport: shows a call that fits the export, or only --handler if it has hooks', async (t) => {
  const app = (req: unknown, res: unknown) => [req, res]
  const handle = (socket: unknown) => socket
  // biome-ignore format: a table
  const rows: [module: object, advice: RegExp][] = [
    [{ default: app }, /http\.createServer\(app\)\.listen\(8000, 'localhost'\), or use --protocol http --handler$/],
    [{ default: handle }, /net\.createServer\(app\)\.listen\(8000, 'localhost'\), or use --handler$/],
    [{ default: new Server() }, /app\.listen\({ port: 8000, host: 'localhost' }\), or use --protocol http/],
    [{ default: { fetch() {} } }, /fetch: app\.fetch, port: 8000, hostname: 'localhost'/],
    [{ default: app, teardown() {} }, /^[^(]* only by --protocol http --handler$/],
    [{ default: handle, setup() {} }, /^[^(]* only by --handler$/],
  ]
  for (const [module, advice] of rows) t.match(adviseOnExport(module as never), advice)
  for (const exported of [undefined, null, {}, 'text'])
    t.equal(adviseOnExport({ default: exported } as never), undefined)
})

test('shareTicketKeys: TLS servers share keys only if address and client certificate options match', async (t) => {
  const store = new TicketKeys()
  const parent = {
    ask: async (_: string, data: unknown) => store.resolveSharedKey(1, data),
  } as unknown as Channel
  const keysOf = async (request: object, options: TlsOptions = {}, channel = parent) => {
    const server = createTlsServer(options)
    await shareTicketKeys(server, request, channel)
    return server.getTicketKeys().toString('hex')
  }
  const first = await keysOf({ port: 1 })
  t.equal(await keysOf({ port: 1 }), first)
  t.not(await keysOf({ port: 2 }), first)
  t.not(await keysOf({ port: 1 }, { requestCert: true }), first)
  const olderParent = { ask: () => Promise.reject(new Error('no answerer')) } as unknown as Channel
  t.not(await keysOf({ port: 1 }, {}, olderParent), first)
  await t.resolves(shareTicketKeys(new Server(), { port: 1 }, parent))
  const server = createTlsServer()
  const sharing = shareTicketKeys(server, { port: 1 }, parent)
  server.setTicketKeys(Buffer.alloc(48))
  await sharing
  t.strictSame(server.getTicketKeys(), Buffer.alloc(48), "the program's own keys stay")
})
