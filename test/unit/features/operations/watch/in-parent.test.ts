/** Which files `--watch` follows, as kids report them and as generations come and go. */

import { spawnSync } from 'node:child_process'
import fs, { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { watchFiles } from '../../../../../src/features/operations/watch/in-parent.js'
import { fileVersion } from '../../../../../src/features/operations/watch/loaded-files.js'
import { parseOptions } from '../../../../../src/options/parse.js'
import type { Options } from '../../../../../src/options/registry.js'
import { formatNotification, type LoadedFile } from '../../../../../src/protocol/notifications.js'
import { openPipe } from '../../../../../src/system/descriptors.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { fakeFiles, throwsErrno } from '../../../system/fakes.js'
import { ScriptedServer } from '../../scripted-server.js'
import { fakeInotify } from './fake-inotify.js'

function setUp(t: Test) {
  const root = t.testdir({ app: {}, conf: {}, extra: {}, lib: { 1: '', 2: '', 3: '' } })
  const path = (name: string) => join(root, name)
  const [clock, inotify] = [new FakeClock(t), fakeInotify(t)]
  const server = new ScriptedServer({
    serves: { kind: 'handler', path: path('app/h.js'), protocol: 'tcp' },
    watch: [path('extra')],
    pidFile: path('extra/pid'),
  })
  const reloads: unknown[] = []
  server.service = {
    configFiles: () => [path('conf/c')],
    reload: async (mode) => void reloads.push(mode),
  }
  const feature = watchFiles(server.view)
  const partFor = (options: Options, generation = 1) =>
    feature.createKidResource?.(
      { options, identifiers: { generation } } as never,
      undefined as never,
      openPipe,
    )
  /** Has a kid report these files. Returns whether that causes a reload. */
  const report = async (generation: number, ...files: LoadedFile[]) => {
    const handlers = partFor(server.options, generation)?.notificationHandlers
    for (const file of files) handlers?.fileLoaded?.({ type: 'fileLoaded', ...file })
    clock.advance(1_000)
    return reloads.splice(0).length > 0
  }
  const loadedFile = (name: string, version = fileVersion(path(name))) => ({
    path: path(name),
    version,
  })
  /** Those of the files whose change causes a reload. */
  const watchedOf = (...names: string[]) =>
    names.filter((name) => {
      inotify.change(path(name))
      clock.advance(100)
      return reloads.splice(0).length > 0
    })
  return { path, clock, inotify, server, feature, reloads, partFor, report, loadedFile, watchedOf }
}

test("watch option: covers the app, its configuration and added paths, but not preforkd's output", async (t) => {
  const { path, clock, inotify, server, feature, reloads, watchedOf } = setUp(t)
  const outputs = ['extra/in', 'extra/out', 'extra/err']
  fakeFiles(t, Object.fromEntries(outputs.map((name, fd) => [`/proc/self/fd/${fd}`, path(name)])))
  feature.onReady?.()
  const followed = ['app/h.js', 'conf/c', 'extra/new', 'extra/in']
  const ignored = [
    'app/other',
    'extra/pid',
    'extra/pid.old',
    'extra/pid.1',
    'extra/out',
    'extra/err',
  ]
  t.strictSame(watchedOf(...followed, ...ignored), followed)
  inotify.change(path('conf/c'))
  clock.advance(100)
  t.strictSame(reloads.splice(0), [{ force: true }])
  t.equal(server.takeLines().at(-1), `info: ${path('conf/c')} has changed`)
  server.options = { ...server.options, serves: parseOptions({ app: path('app/a.js') }).serves }
  server.emit('reload')
  t.strictSame(watchedOf('app/h.js', 'app/a.js'), ['app/a.js'])
  await feature.close?.()
  t.strictSame(inotify.watched(), [])
})

test('watch option: is active only while the server is running as a service', async (t) => {
  const { inotify, server, feature, partFor, report, loadedFile } = setUp(t)
  const { options, parent, service } = server
  const isWatchingWith = (changes: object) => {
    Object.assign(server, { options, parent, service, state: 'running' }, changes)
    feature.onReady?.()
    return inotify.watched().length > 0
  }
  for (const changes of [{ state: 'draining' }, { parent: undefined }, { service: undefined }]) {
    t.equal(isWatchingWith(changes), false, Object.keys(changes).join())
  }
  const withoutWatch = { ...options, watch: undefined }
  t.strictSame([isWatchingWith({}), isWatchingWith({ options: withoutWatch })], [true, false])
  server.options = options
  await report(1, loadedFile('lib/1'))
  t.strictSame(inotify.watched(), [], 'an old kid does not turn it on again')
  const foreignKid = { ...options, serves: parseOptions({ kid: ['cat'] }).serves }
  t.strictSame([partFor(withoutWatch), partFor(foreignKid)], [undefined, undefined])
})

test('watch option: covers the files of the serving generation and of the latest one', async (t) => {
  const { server, feature, report, loadedFile, watchedOf } = setUp(t)
  const files = ['lib/1', 'lib/2', 'lib/3']
  feature.onReady?.()
  for (const generation of [1, 2, 3]) await report(generation, loadedFile(`lib/${generation}`))
  t.strictSame(watchedOf(...files), files)
  Object.assign(server.scenario.state.generations, { current: 1, last: 3 })
  server.emit('reloadFailed')
  t.strictSame(watchedOf(...files), ['lib/1', 'lib/3'])
})

test('watch option: a file that changed after a kid read it causes one reload', async (t) => {
  const { path, feature, report, loadedFile } = setUp(t)
  feature.onReady?.()
  const withoutVersion = { path: path('lib/2'), version: undefined }
  const harmless = [loadedFile('lib/1'), withoutVersion, loadedFile('lib/deleted', '1-1')]
  t.equal(await report(1, ...harmless), false)
  t.equal(await report(1, loadedFile('lib/3', '1-1')), true)
  t.equal(await report(1, loadedFile('lib/3', '1-1')), false, 'another kid of that generation')
})

test('watch option: a file that changed during the first start causes a reload after it', async (t) => {
  for (const isEdited of [false, true]) {
    await t.test(isEdited ? 'edited' : 'unchanged', async (t) => {
      const { path, clock, feature, reloads, report, loadedFile } = setUp(t)
      await report(1, loadedFile('lib/1'))
      if (isEdited) writeFileSync(path('lib/1'), 'saved again')
      for (let i = 0; i < 2; i++) {
        feature.onReady?.()
        clock.advance(100)
      }
      t.equal(reloads.length, Number(isEdited))
    })
  }
})

test('watch option: covers at most 10000 files of a generation', async (t) => {
  const { feature, report, loadedFile, watchedOf } = setUp(t)
  const files = Array.from({ length: 9_999 }, (_, i) => ({ path: `/no/${i}`, version: undefined }))
  await report(1, ...files)
  feature.onReady?.()
  await report(1, loadedFile('lib/1'), loadedFile('lib/2'))
  t.strictSame(watchedOf('lib/1', 'lib/2'), ['lib/1'])
})

test('watch option: warns if it has to poll', async (t) => {
  const { server, feature } = setUp(t)
  replaceProperties(t, fs, { watch: throwsErrno('ENOSPC') })
  feature.onReady?.()
  t.match(server.takeLines().join('\n'), /^warn: --watch looks for changes only once a second: .*$/)
})

test("watch option: a kid reports each of the app's files once, and the app does not notice", async (t) => {
  const modules = new URL('../../../../../.tap/src/', import.meta.url).href
  const cwd = t.testdir({
    'a.cjs': "require('dependency'); require('node:os')",
    'b.mjs': "import './a.cjs'; import 'data:text/javascript,'",
    node_modules: { dependency: { 'index.js': '' } },
  })
  writeFileSync(
    join(cwd, 'kid.mjs'),
    `import { binding } from '${modules}system/binding.js'
    import { attach } from '${modules}features/operations/watch/in-kids.js'
    import { NotificationWriter } from '${modules}kid/runtime/notification-writer.js'
    const seen = { closeOnExec: [] }
    binding.setCloseOnExec = (fd) => seen.closeOnExec.push(fd)
    const settings = { notificationFd: 3, notificationTypes: ['fileLoaded'] }
    attach({ notifications: new NotificationWriter(settings) })
    seen.send = typeof process.send
    process.send = () => (seen.sent = (seen.sent ?? 0) + 1)
    await import('./b.mjs')
    await import('./b.mjs?again')
    process.send()
    seen.variable = typeof process.env.WATCH_REPORT_DEPENDENCIES
    seen.stack = [typeof new Error().stack, Error.stackTraceLimit]
    console.log(JSON.stringify(seen))`,
  )
  const { output } = spawnSync(process.execPath, ['kid.mjs'], {
    cwd,
    env: { WATCH_REPORT_DEPENDENCIES: '1' },
    stdio: ['ignore', 'pipe', 'inherit', 'pipe'],
    encoding: 'utf8',
  })
  t.strictSame(JSON.parse(output[1] ?? ''), {
    closeOnExec: [3],
    send: 'undefined',
    sent: 1,
    variable: 'undefined',
    stack: ['string', 10],
  })
  const loaded = (path: string) =>
    formatNotification({ type: 'fileLoaded', path, version: fileVersion(path) })
  t.equal(output[3], loaded(join(cwd, 'b.mjs')) + loaded(join(cwd, 'a.cjs')))
})
