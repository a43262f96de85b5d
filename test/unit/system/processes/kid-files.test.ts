/** The files that a parent keeps open for its kids, and which of them a kid keeps. */

import { spawnSync } from 'node:child_process'
import fs, { readFileSync, readlinkSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import { test } from 'tap'
import { UsageError } from '../../../../src/common/errors.js'
import { distFilePath } from '../../../../src/common/package.js'
import { hasFacility } from '../../../../src/system/facilities.js'
import { nativeFilePath } from '../../../../src/system/native-files.js'
import {
  closeInheritedKidFiles,
  closeKidFiles,
  openKidFiles,
} from '../../../../src/system/processes/kid-files.js'
import { fdPath } from '../../../../src/system/processes/proc.js'
import { listOpenFds } from '../../../support/harness/processes.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { failsWith, fakeCalls, throwsErrno } from '../fakes.js'

test("openKidFiles: opens a sealed copy of the kid's script, the addon, the launcher and Node.js", async (t) => {
  const before = listOpenFds()
  const files = openKidFiles()
  const [script = '', ...binaries] = files.map(fdPath)
  t.match(readlinkSync(script), /^\/memfd:/)
  t.ok(readFileSync(script).equals(readFileSync(distFilePath('kid.cjs'))))
  t.throws(() => writeFileSync(script, 'changed'), { code: 'EPERM' })
  t.strictSame(
    binaries.map((path) => readlinkSync(path)),
    [nativeFilePath('preforkd.node'), nativeFilePath('launch'), process.execPath].map((path) =>
      realpathSync(path),
    ),
  )
  closeKidFiles(files)
  t.strictSame(listOpenFds(), before)
})

test("openKidFiles: opens nothing without /proc, or under Yarn Plug'n'Play", async (t) => {
  const restore = replaceProperties(t, fs, { existsSync: () => false })
  t.strictSame(openKidFiles(), [])
  restore()
  replaceProperties(t, process, { versions: { ...process.versions, pnp: '3' } })
  t.strictSame(openKidFiles(), [])
})

test('openKidFiles: opens the script itself if its copy exceeds the file size limit', async (t) => {
  const before = listOpenFds()
  const restore = replaceProperties(t, fs, { writeFileSync: throwsErrno('EFBIG') })
  const files = openKidFiles()
  restore()
  t.equal(readlinkSync(fdPath(files[0] as number)), realpathSync(distFilePath('kid.cjs')))
  closeKidFiles(files)
  t.strictSame(listOpenFds(), before)
})

test('openKidFiles: a failure names its cause and leaves nothing open', async (t) => {
  t.ok(hasFacility('memfd'), 'probed before seal() fails')
  const before = listOpenFds()
  const { openSync } = fs
  const failLast = (path: string, flags: string) =>
    path === '/proc/self/exe' ? throwsErrno('EACCES')(path) : openSync(path, flags)
  for (const [fail, expected] of [
    [
      () => replaceProperties(t, fs, { openSync: failLast }),
      /^open failed with EACCES \(\/proc\/self\/exe/,
    ],
    [() => fakeCalls(t, { seal: failsWith('EBUSY') }), /^fcntl failed with EBUSY/],
    [() => replaceProperties(t, process, { platform: 'win32' }), UsageError],
  ] as const) {
    const restore = fail()
    t.throws(openKidFiles, expected)
    restore()
    t.strictSame(listOpenFds(), before)
  }
})

test('closeInheritedKidFiles: closes nothing in a kid that was started by path', async (t) => {
  const before = listOpenFds()
  closeInheritedKidFiles(false)
  t.strictSame(listOpenFds(), before)
})

test('closeInheritedKidFiles: a kid keeps only the descriptors it needs, as close-on-exec', async (t) => {
  const source = `
    import { binding } from './binding.js'
    import { closeInheritedKidFiles } from './processes/kid-files.js'
    const results = [[false], [true], [false, true]].map((args) => {
      const fates = {}
      binding.close = (fd) => ((fates[fd] = 'closed'), 0)
      binding.setCloseOnExec = (fd) => ((fates[fd] = 'kept'), 0)
      closeInheritedKidFiles(...args)
      return fates
    })
    console.log(JSON.stringify(results))`
  const outfile = join(t.testdir(), 'kid.cjs')
  const resolveDir = fileURLToPath(new URL('../../../../.tap/src/system', import.meta.url))
  buildSync({
    stdin: { contents: source, resolveDir },
    bundle: true,
    platform: 'node',
    // As if it had been loaded from descriptor 3.
    define: { 'import.meta.url': '"file:///proc/self/fd/3"' },
    outfile,
  })
  const files = openKidFiles()
  t.teardown(() => closeKidFiles(files))
  const { stdout, stderr } = spawnSync(process.execPath, [outfile], {
    stdio: ['ignore', 'pipe', 'pipe', ...files],
    encoding: 'utf8',
  })
  t.equal(stderr, '')
  t.strictSame(JSON.parse(stdout), [
    { 3: 'closed', 4: 'closed', 5: 'closed' },
    { 3: 'closed', 4: 'closed', 5: 'kept' },
    { 3: 'kept', 4: 'kept', 5: 'kept' },
  ])
})
