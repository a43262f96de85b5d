/**
 * Tests whether kids of another user could replace the files that the parent writes or relies on.
 */

import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { check } from '../../../src/cli/check.js'
import { UsageError } from '../../../src/errors.js'
import { kidsPlacesWarning } from '../../../src/features/service/kids-places.js'
import { parseOptions } from '../../../src/options/parse.js'
import { openTo, refuseKidsPlaces } from '../../../src/parent/server/kids-places.js'
import type { Identity } from '../../../src/system/processes/identity.js'
import { needsMore } from '../../options/left-out.js'

const [uid, gid] = [54_321, 54_322]
const kids: Identity = {
  uid,
  gid,
  groups: [gid, 54_323],
  name: undefined,
  home: '/',
  shell: undefined,
  changes: true,
}
const notAsRoot = process.geteuid?.() !== 0 && 'needs root'

/** A directory whose ancestors belong to root or to us, or are sticky like /tmp. */
function directory(t: Test): string {
  const path = mkdtempSync('/tmp/preforkd-')
  t.teardown(() => rmSync(path, { recursive: true, force: true }))
  chmodSync(path, 0o755)
  return path
}

function make(path: string, mode: number, owner?: { uid: number; gid: number }): string {
  mkdirSync(path)
  chmodSync(path, mode)
  if (owner !== undefined) chownSync(path, owner.uid, owner.gid)
  return path
}

test("writable paths: finds the nearest ancestor that the kids' user can write to", async (t) => {
  const place = directory(t)
  const modes = { group: 0o775, closed: 0o755, open: 0o777, shared: 0o1777 }
  for (const [name, mode] of Object.entries(modes)) make(join(place, name), mode)
  for (const name of ['open/below', 'shared/below']) make(join(place, name), 0o755)
  writeFileSync(join(place, 'shared/there'), '')
  symlinkSync(join(place, 'closed'), join(place, 'open/link'))
  symlinkSync(join(place, 'open'), join(place, 'closed/link'))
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
  })) {
    t.equal(openTo(join(place, path), kids), open && join(place, open), path)
  }
})

test("writable paths: includes directories of the kids' own user and groups", {
  skip: notAsRoot,
}, async (t) => {
  const place = directory(t)
  const own = make(join(place, 'own'), 0o500, { uid, gid: 0 })
  t.equal(openTo(join(own, 'new'), kids), own, 'the owner may change the mode')
  const group = make(join(place, 'group'), 0o770, { uid: 0, gid: 54_323 })
  t.equal(openTo(join(group, 'new'), kids), group)
  const without = make(join(place, 'without'), 0o707, { uid: 0, gid: 54_323 })
  t.equal(
    openTo(join(without, 'new'), kids),
    undefined,
    'the group bits override the bits for others',
  )
  const kept = make(join(place, 'kept'), 0o1777)
  const theirs = make(join(kept, 'theirs'), 0o755, { uid, gid })
  t.equal(openTo(join(theirs, 'new'), kids), theirs)
})

const handler = '/no-such-handler.js'

test('writable paths: are rejected for logFile, pidFile, control and a socket with an owner', {
  skip: notAsRoot,
}, async (t) => {
  const place = directory(t)
  const open = make(join(place, 'open'), 0o777)
  const who = { handler, user: uid, group: gid }
  const path = join(open, 'x')
  const sentence = `cannot be used: kids run as user ${uid}, who can write to ${open}`
  for (const [given, start] of [
    [{ logFile: path }, `logFile ${path} `],
    [{ pidFile: path }, `pidFile ${path} `],
    [{ control: path }, `control ${path} `],
    [
      { listen: `unix:${path}?user=nobody` },
      `listen unix:${path}, which changes the owner of its file, `,
    ],
  ] as const) {
    if (needsMore(given)) continue
    const message = start + sentence
    const options = parseOptions({ ...who, ...given })
    t.throws(() => refuseKidsPlaces(options), new UsageError(message))
    await t.rejects(check({ ...who, ...given }, options), new UsageError(message), 'by --check too')
    refuseKidsPlaces(parseOptions({ handler, ...given }))
  }
  refuseKidsPlaces(parseOptions({ ...who, listen: `unix:${path}` }))
  refuseKidsPlaces(parseOptions({ ...who, logFile: join(place, 'x') }))
})

test('writable paths: a program or configuration file that kids can change causes a warning', {
  skip: notAsRoot,
}, async (t) => {
  const place = directory(t)
  const options = parseOptions({ handler, user: uid, group: gid })
  const file = join(place, 'preforkd.config.mjs')
  writeFileSync(file, '')
  t.equal(kidsPlacesWarning(options, [process.execPath, file]), undefined)
  chownSync(file, uid, gid)
  t.equal(
    kidsPlacesWarning(options, [process.execPath, file]),
    `kids could become root: their user ${uid} can write to ${file}, and the parent relies on ${file}`,
  )
  t.equal(kidsPlacesWarning(parseOptions({ handler }), [file]), undefined)
})
