/** The file watcher: what counts as a change, and that a burst of changes is reported once. */

import { once } from 'node:events'
import fs, { mkdirSync, renameSync, rmSync, symlinkSync, watch, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import {
  FileWatcher,
  isOnRemoteFileSystem,
  pollDirectory,
  symlinkChain,
  type WatchTargets,
} from '../../../../../src/features/operations/watch/file-watcher.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { fakeFiles, throwsErrno } from '../../../system/fakes.js'
import { fakeInotify } from './fake-inotify.js'

function createWatcher(t: Test, targets: Partial<WatchTargets> = {}) {
  const cwd = t.testdir({
    app: {
      'h.js': '',
      lib: { 'l.js': '' },
      node_modules: { a: { 'i.js': '' } },
      '.git': { index: '' },
    },
    'c.mjs': '',
    'other.js': '',
  })
  const pathOf = (name: string) => join(cwd, name)
  const changes: string[] = []
  const allTargets = {
    directories: [pathOf('app')],
    files: [pathOf('c.mjs')],
    ignoredFiles: [pathOf('app/l.log')],
  }
  const watcher = new FileWatcher((path) => changes.push(path))
  watcher.startWatching({ ...allTargets, ...targets })
  t.teardown(() => watcher.close())
  const writeFiles = (...names: string[]) => {
    for (const name of names) writeFileSync(pathOf(name), `${Math.random()}`)
  }
  /** Waits for a change, then returns all changes since the last call. */
  const nextChanges = async () => {
    await waitUntil(() => changes.length > 0, 'a change')
    return changes.splice(0).map((path) => path.slice(cwd.length + 1))
  }
  return { at: pathOf, it: watcher, write: writeFiles, next: nextChanges, changes }
}

test('FileWatcher: reports a change in a watched directory or a named file', async (t) => {
  const { write, next } = createWatcher(t)
  for (const name of ['app/h.js', 'app/lib/l.js', 'app/new.js', 'c.mjs']) {
    write(name)
    t.strictSame(await next(), [name])
  }
})

test('FileWatcher: misses no change while the targets are replaced', async (t) => {
  const { at, it, write, next, changes } = createWatcher(t)
  write('app/h.js')
  it.startWatching({ directories: [at('app')], files: [], ignoredFiles: [] })
  t.strictSame(await next(), ['app/h.js'])
  const seen = watch(at('app'))
  write('app/h.js')
  // The older watcher gets the event first, but reports it only after the debounce delay.
  await once(seen, 'change')
  seen.close()
  t.strictSame(changes, [])
  it.startWatching({ directories: [], files: [], ignoredFiles: [] })
  t.strictSame(await next(), ['app/h.js'])
})

test('FileWatcher: does not miss a directory that is created while the targets are replaced', async (t) => {
  const targets = { directories: [], files: [], ignoredFiles: [] }
  const { at, it, write, next } = createWatcher(t, targets)
  const missingFiles = [at('new/n.js'), at('other.js')]
  it.addLoadedFiles(missingFiles)
  mkdirSync(at('new'))
  write('new/n.js')
  it.startWatching(targets, [missingFiles])
  t.strictSame(await next(), ['new'])
  it.startWatching(targets, [missingFiles])
  write('other.js')
  t.strictSame(await next(), ['other.js'], 'the new directory is reported only once')
})

test('FileWatcher: a burst of changes is reported once', async (t) => {
  const { write, next } = createWatcher(t)
  write('app/h.js', 'app/lib/l.js', 'app/a.js', 'app/b.js', 'c.mjs')
  t.strictSame(await next(), ['app/h.js'])
})

test("FileWatcher: ignores the server's own files, node_modules, dotfiles and sibling files", async (t) => {
  const { write, next, it } = createWatcher(t)
  t.equal(it.directories, 3, 'node_modules is not watched')
  write('app/l.log', 'app/node_modules/a/i.js', 'app/.git/index', 'app/.swp', 'other.js')
  write('app/h.js')
  t.strictSame(await next(), ['app/h.js'], 'the first relevant change is reported')
})

test('FileWatcher: keeps watching a file that an editor replaces', async (t) => {
  const { write, next, at } = createWatcher(t)
  for (let i = 0; i < 3; i++) {
    write('c.new')
    renameSync(at('c.new'), at('c.mjs'))
    t.strictSame(await next(), ['c.mjs'])
  }
})

test("FileWatcher: reports a switched symlink anywhere on a file's path", async (t) => {
  const { at } = createWatcher(t)
  const switchLink = (link: string, target: string) => {
    symlinkSync(target, at('new'))
    renameSync(at('new'), at(link))
  }
  for (const release of ['one', 'two']) {
    mkdirSync(at(release))
    writeFileSync(at(`${release}/c.json`), release)
  }
  switchLink('current', 'one')
  // This is how Kubernetes mounts a ConfigMap.
  mkdirSync(at('config'))
  switchLink('config/..data', '../one')
  switchLink('config/c.json', '..data/c.json')
  const targets = { directories: [], files: [at('current/c.json'), at('config/c.json')] }
  const changes: string[] = []
  const watcher = new FileWatcher((path) => changes.push(path))
  watcher.startWatching({ ...targets, ignoredFiles: [] })
  t.teardown(() => watcher.close())
  for (const [link, target] of [
    ['current', 'two'],
    ['config/..data', '../two'],
  ] as const) {
    switchLink(link, target)
    await waitUntil(() => changes.length > 0, 'a change')
    t.strictSame(changes.splice(0), [at(link)])
  }
})

test('FileWatcher: watches a new directory, and stops watching a deleted one', async (t) => {
  const { write, next, at, it } = createWatcher(t)
  mkdirSync(at('app/sub/deep'), { recursive: true })
  t.strictSame(await next(), ['app/sub'])
  write('app/sub/deep/f.js')
  t.strictSame(await next(), ['app/sub/deep/f.js'])
  const before = it.directories
  rmSync(at('app/sub'), { recursive: true })
  await next()
  await waitUntil(() => it.directories < before, 'the watch to end')
  write('app/h.js')
  t.strictSame(await next(), ['app/h.js'])
})

test('FileWatcher: reports when an added file, or a missing directory of it, is created or changed', async (t) => {
  const { write, next, at, it } = createWatcher(t, { directories: [], files: [] })
  it.addLoadedFiles([at('app/lib/l.js'), at('new/deep/n.js'), at('other.js')])
  write('app/lib/data', 'app/h.js', 'c.mjs')
  rmSync(at('other.js'))
  write('app/lib/l.js')
  t.strictSame(await next(), ['app/lib/l.js'], 'sibling files and deletions are ignored')
  write('other.js')
  t.strictSame(await next(), ['other.js'])
  mkdirSync(at('new'))
  t.strictSame(await next(), ['new'])
})

test('FileWatcher: a missing directory is not an error', async (t) => {
  const { it } = createWatcher(t, { directories: ['/nowhere/at/all'], files: [] })
  t.equal(it.directories, 0)
})

test('pollDirectory: detects changes without inotify', async (t) => {
  const cwd = t.testdir({ 'a.js': '', 'gone.js': '', same: '', lib: {} })
  const changes = new Set<string>()
  const poller = pollDirectory(cwd, (name) => changes.add(name))
  t.teardown(() => poller.close())
  writeFileSync(join(cwd, 'a.js'), 'longer')
  writeFileSync(join(cwd, 'new.js'), '')
  writeFileSync(join(cwd, 'lib/l.js'), '')
  rmSync(join(cwd, 'gone.js'))
  await waitUntil(() => changes.size > 0, 'a change')
  t.strictSame([...changes].sort(), ['a.js', 'gone.js', 'new.js'])
  writeFileSync(join(cwd, 'last.js'), '')
  poller.pollNow()
  t.ok(changes.has('last.js'), 'pollNow() does not wait for the interval')
  t.equal(isOnRemoteFileSystem(cwd), false)
})

/** A watcher with scripted events and a fake clock. */
function createScriptedWatcher(t: Test) {
  const root = t.testdir({ app: { lib: {}, 'h.js': '' }, other: { 'o.js': '' } })
  const at = (name: string) => join(root, name)
  const [clock, inotify] = [new FakeClock(t), fakeInotify(t)]
  const [changes, warnings] = [[] as string[], [] as string[]]
  const watcher = new FileWatcher(
    (path) => changes.push(path.slice(root.length + 1)),
    (reason) => warnings.push(reason),
    (directory) => warnings.push(directory),
  )
  const begin = (directories: string[], files: string[] = []) =>
    watcher.startWatching({
      directories: directories.map(at),
      files: files.map(at),
      ignoredFiles: [],
    })
  const changesAfter = (ms: number) => {
    clock.advance(ms)
    return changes.splice(0)
  }
  return { at, clock, inotify, watcher, warnings, begin, changesAfter }
}

test('FileWatcher: each change restarts the debounce delay, and close() drops a pending change', async (t) => {
  const { at, inotify, watcher, begin, changesAfter } = createScriptedWatcher(t)
  begin(['app'])
  for (const name of ['app/a', 'app/b']) {
    inotify.change(at(name))
    t.strictSame(changesAfter(99), [])
  }
  t.strictSame(changesAfter(1), ['app/a'])
  inotify.emit(at('app/lib'), 'change', 'rename', null)
  t.strictSame(changesAfter(100), ['app/lib'], 'an event without a name')
  inotify.change(at('app/c'))
  watcher.close()
  t.strictSame([changesAfter(100), inotify.watched(), watcher.directories], [[], [], 0])
})

test('FileWatcher: has one watch per directory, and forgets old targets', async (t) => {
  const { at, inotify, watcher, begin, changesAfter } = createScriptedWatcher(t)
  begin(['app'], ['app/h.js'])
  watcher.addLoadedFiles([at('other/o.js'), at('other/new/n.js')])
  inotify.change(at('app/h.js'))
  t.strictSame(inotify.watched(), ['app', 'app/lib', 'other'].map(at))
  inotify.emit(at('app/lib'), 'error', new Error('EIO'))
  t.strictSame([inotify.watched().length, watcher.directories], [2, 2])
  changesAfter(100)
  begin([], ['other/file'])
  mkdirSync(at('other/new'))
  mkdirSync(at('other/file'))
  for (const name of ['other/o.js', 'other/new']) inotify.change(at(name))
  t.strictSame(changesAfter(100), [])
  inotify.change(at('other/file'))
  t.strictSame(inotify.watched(), [at('other')], 'a named file is not searched like a tree')
})

test('FileWatcher: a missing directory is reported when it appears, and only then', async (t) => {
  const { at, inotify, watcher, changesAfter } = createScriptedWatcher(t)
  watcher.addLoadedFiles([at(`other/${'a/'.repeat(20)}n.js`)])
  watcher.addLoadedFiles([at(`app/${'a/'.repeat(21)}n.js`)])
  t.strictSame(inotify.watched(), [at('app/a'), at('other')], '20 levels may be missing')
  inotify.change(at('other/a'))
  t.strictSame(changesAfter(100), [])
  mkdirSync(at('other/a'))
  for (const expected of [['other/a'], []]) {
    inotify.change(at('other/a'))
    t.strictSame(changesAfter(100), expected)
  }
})

test('FileWatcher: watches at most 1000 directories of a tree, warns once, and still watches loaded files', async (t) => {
  const { at, inotify, watcher, warnings, begin, changesAfter } = createScriptedWatcher(t)
  let listings = 0
  const entries = Array.from({ length: 1_500 }, (_, i) => ({
    name: `${i}`,
    isDirectory: () => true,
  }))
  const readdirSync = () => (listings++ === 0 ? entries : [])
  const restore = replaceProperties(t, fs, { readdirSync })
  begin(['app'])
  restore()
  watcher.addLoadedFiles([at('other/o.js')])
  t.strictSame([watcher.directories, listings], [1_001, 1_000])
  inotify.change(at('other/o.js'))
  t.strictSame([changesAfter(100), warnings], [['other/o.js'], [at('app/999')]])
})

for (const [cause, calls, reason] of [
  ['an inotify limit', { watch: throwsErrno('EMFILE') }, /^the inotify instance limit .*$/],
  ['CIFS', { statfsSync: () => ({ type: 0xff534d42 | 0 }) }, /^\S+ is on a network file system$/],
] as const) {
  test(`FileWatcher: with ${cause} it polls, and warns once`, async (t) => {
    const { at, clock, watcher, warnings, begin, changesAfter } = createScriptedWatcher(t)
    replaceProperties(t, fs, calls)
    begin(['app'])
    t.match(warnings.join('\n'), reason)
    writeFileSync(at('app/h.js'), 'changed')
    t.strictSame([changesAfter(1_100), changesAfter(2_000)], [['app/h.js'], []])
    writeFileSync(at('app/h.js'), 'changed again')
    begin(['app'])
    t.strictSame(changesAfter(100), ['app/h.js'], 'a change just before new targets')
    watcher.close()
    t.equal(clock.timerCount, 0)
  })
}

test('FileWatcher: a directory that cannot be read is neither watched nor polled', async (t) => {
  const { watcher, warnings, begin } = createScriptedWatcher(t)
  replaceProperties(t, fs, { watch: throwsErrno('EACCES') })
  begin([], ['app/h.js'])
  t.strictSame([watcher.directories, warnings], [0, []])
})

test('symlinkChain: follows symlinks in any part of the path, up to 40 of them', async (t) => {
  const chain = Array.from({ length: 50 }, (_, i) => [`/no/${i}`, `${i + 1}`])
  fakeFiles(t, { '/no/long/name': '/no/a', '/no/a': 'b', ...Object.fromEntries(chain) })
  t.strictSame(symlinkChain('/no/long/name/f'), [
    '/no/long/name/f',
    '/no/long/name',
    '/no/a/f',
    '/no/a',
    '/no/b/f',
  ])
  t.equal(symlinkChain('/no/0').at(-1), '/no/40')
})

test('FileWatcher: follows a file whose directory is deleted, and created again later', async (t) => {
  const inotify = fakeInotify(t)
  const { at, it, write, next } = createWatcher(t, { directories: [], files: [] })
  it.addLoadedFiles([at('app/lib/l.js')])
  rmSync(at('app'), { recursive: true })
  inotify.emit(at('app/lib'), 'change', 'rename', 'lib')
  await waitUntil(() => inotify.watched().includes(at('.')), 'a watch on the nearest ancestor')
  mkdirSync(at('app/lib'), { recursive: true })
  write('app/lib/l.js')
  inotify.change(at('app'))
  t.strictSame(await next(), ['app'])
})
