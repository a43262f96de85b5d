/**
 * Tests whether kids of another user could replace the files that the parent writes or relies on.
 */

import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  type Stats,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { checkConfiguration } from '../../../../src/cli/check.js'
import { UsageError } from '../../../../src/common/errors.js'
import { writablePathsWarning } from '../../../../src/features/operations/service/writable-paths.js'
import { parseOptions } from '../../../../src/options/parse.js'
import { assertNotKidWritable } from '../../../../src/parent/server/writable-paths.js'
import type { UserIdentity } from '../../../../src/system/processes/identity.js'
import { canWrite, findWritableAncestor } from '../../../../src/system/processes/write-access.js'
import { needsMissingFeature } from '../../options/missing-features.js'

const [uid, gid] = [54_321, 54_322]
const kidUser: UserIdentity = {
  uid,
  gid,
  groups: [gid, 54_323],
  name: undefined,
  homeDirectory: '/',
  shell: undefined,
  differsFromParent: true,
}
const notAsRoot = process.geteuid?.() !== 0 && 'needs root'

/** A directory whose ancestors belong to root or to us, or are sticky like /tmp. */
function protectedDirectory(t: Test): string {
  const path = mkdtempSync('/tmp/preforkd-')
  t.teardown(() => rmSync(path, { recursive: true, force: true }))
  chmodSync(path, 0o755)
  return path
}

function makeDirectory(path: string, mode: number, owner?: { uid: number; gid: number }): string {
  mkdirSync(path)
  chmodSync(path, mode)
  if (owner !== undefined) chownSync(path, owner.uid, owner.gid)
  return path
}

test("writable paths: finds the nearest ancestor that the kids' user can write to", async (t) => {
  const root = protectedDirectory(t)
  const modes = { group: 0o775, closed: 0o755, open: 0o777, shared: 0o1777 }
  for (const [name, mode] of Object.entries(modes)) makeDirectory(join(root, name), mode)
  for (const name of ['open/below', 'shared/below']) makeDirectory(join(root, name), 0o755)
  writeFileSync(join(root, 'shared/there'), '')
  symlinkSync(join(root, 'closed'), join(root, 'open/link'))
  symlinkSync(join(root, 'open'), join(root, 'closed/link'))
  symlinkSync('../open/below', join(root, 'closed/file'))
  symlinkSync('../open/link', join(root, 'closed/chain'))
  symlinkSync('loop', join(root, 'closed/loop'))
  for (const [path, open] of Object.entries({
    new: undefined,
    // The directory's group is not one of the kids' groups.
    'group/new': undefined,
    // Opening the path will report this error.
    'no/such/directory': undefined,
    'open/new': 'open',
    'open/below/new': 'open',
    // In a sticky directory, only files that already exist are safe.
    'shared/there': undefined,
    'shared/new': 'shared',
    'shared/below/new': undefined,
    // A symlink is only as safe as the directory that contains it.
    'open/link/new': 'open',
    'closed/link/new': 'open',
    // So are its target, and each further symlink on the way.
    'closed/file': 'open',
    'closed/chain/new': 'open',
    'closed/loop/new': undefined,
    // The user can create the missing directories too.
    'open/no/such/directory': 'open',
  })) {
    t.equal(findWritableAncestor(join(root, path), kidUser), open && join(root, open), path)
  }
})

test("writable paths: includes directories of the kids' own user and groups", {
  skip: notAsRoot,
}, async (t) => {
  const root = protectedDirectory(t)
  const ownDir = makeDirectory(join(root, 'own'), 0o500, { uid, gid: 0 })
  t.equal(
    findWritableAncestor(join(ownDir, 'new'), kidUser),
    ownDir,
    'the owner may change the mode',
  )
  const groupWritableDir = makeDirectory(join(root, 'group'), 0o770, { uid: 0, gid: 54_323 })
  t.equal(findWritableAncestor(join(groupWritableDir, 'new'), kidUser), groupWritableDir)
  const groupDeniedDir = makeDirectory(join(root, 'without'), 0o707, { uid: 0, gid: 54_323 })
  t.equal(
    findWritableAncestor(join(groupDeniedDir, 'new'), kidUser),
    undefined,
    'the group bits override the bits for others',
  )
  const stickyDir = makeDirectory(join(root, 'kept'), 0o1777)
  const theirDir = makeDirectory(join(stickyDir, 'theirs'), 0o755, { uid, gid })
  t.equal(findWritableAncestor(join(theirDir, 'new'), kidUser), theirDir)
})

test('canWrite: is true for the owner, and otherwise follows the group or other permission bits', async (t) => {
  const user = { ...kidUser, groups: [54_323] }
  const cases: [owner: number, group: number, mode: number, expected: boolean][] = [
    [uid, 0, 0o000, true],
    [0, gid, 0o020, true],
    [0, 54_323, 0o020, true],
    [0, gid, 0o002, false],
    [0, 0, 0o020, false],
    [0, 0, 0o002, true],
  ]
  for (const [owner, group, mode, expected] of cases) {
    const stats = { uid: owner, gid: group, mode }
    t.equal(canWrite(stats as Stats, user), expected, JSON.stringify(stats))
  }
})

const handler = '/no-such-handler.js'

test('writable paths: are rejected for logFile, pidFile, control and a socket with an owner', {
  skip: notAsRoot,
}, async (t) => {
  const root = protectedDirectory(t)
  const worldWritableDir = makeDirectory(join(root, 'open'), 0o777)
  const baseOptions = { handler, user: uid, group: gid }
  const path = join(worldWritableDir, 'x')
  const suffix = `cannot be used: kids run as user ${uid}, who can write to ${worldWritableDir}`
  for (const [given, start] of [
    [{ logFile: path }, `logFile ${path} `],
    [{ pidFile: path }, `pidFile ${path} `],
    [{ control: path }, `control ${path} `],
    [
      { listen: `unix:${path}?user=nobody` },
      `listen unix:${path}, which changes the owner of its file, `,
    ],
  ] as const) {
    if (needsMissingFeature(given)) continue
    const message = start + suffix
    const options = parseOptions({ ...baseOptions, ...given })
    t.throws(() => assertNotKidWritable(options), new UsageError(message))
    await t.rejects(
      checkConfiguration({ ...baseOptions, ...given }, options),
      new UsageError(message),
      'by --check too',
    )
    assertNotKidWritable(parseOptions({ handler, ...given }))
  }
  assertNotKidWritable(parseOptions({ ...baseOptions, listen: `unix:${path}` }))
  assertNotKidWritable(parseOptions({ ...baseOptions, logFile: join(root, 'x') }))
})

test('writable paths: an app or configuration file that kids can change causes a warning', {
  skip: notAsRoot,
}, async (t) => {
  const root = protectedDirectory(t)
  const options = parseOptions({ handler, user: uid, group: gid })
  const file = join(root, 'preforkd.config.mjs')
  writeFileSync(file, '')
  t.equal(writablePathsWarning(options, [process.execPath, file]), undefined)
  chownSync(file, uid, gid)
  t.equal(
    writablePathsWarning(options, [process.execPath, file]),
    `kids could become root: their user ${uid} can write to ${file}, and the parent relies on ${file}`,
  )
  t.equal(writablePathsWarning(parseOptions({ handler }), [file]), undefined)
})
