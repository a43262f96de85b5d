/** Where control sockets are created and searched, and which directories are trusted. */

import { chmodSync, existsSync, linkSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { controlAddress } from '../../../../src/features/admin/control-socket.js'
import {
  listSockets,
  makeSocketDirectory,
  ownSocketDirectories,
  removeStaleSockets,
  searchedSocketDirectories,
} from '../../../../src/features/admin/socket-path.js'
import { closeListener } from '../../../../src/system/sockets/listeners.js'
import { openListener } from '../../../../src/system/sockets/open-listener.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { replaceProperties } from '../../../support/harness/replace.js'

test('socket directories: depend on the user, and ignore relative paths in environment variables', async (t) => {
  const root = shortTempDirectory(t)
  const env: NodeJS.ProcessEnv = {}
  let uid = 0
  replaceProperties(t, process, { env, geteuid: () => uid })
  const runtime = join(root, 'preforkd')
  // biome-ignore format: a table
  for (const [user, variable, own] of [
    [0, root, ['/run/preforkd', `${root}/preforkd-0`]],
    [4_321, 'relative', ['/var/tmp/preforkd-4321']],
    [4_321, root, [runtime, `${root}/preforkd-4321`]],
  ] as const) {
    uid = user
    Object.assign(env, { XDG_RUNTIME_DIR: variable, PREFORKD_TMPDIR: variable })
    t.strictSame(ownSocketDirectories(), own)
  }
  mkdirSync(join(root, 'preforkd-4321'), { mode: 0o700 })
  t.strictSame(
    searchedSocketDirectories(),
    [{ path: runtime, uid, isPreferred: true }],
    "another user's directory is not searched",
  )
  t.throws(() => makeSocketDirectory(join(root, 'preforkd-4321')), /belongs to another user/)
  delete env.XDG_RUNTIME_DIR
  t.strictSame(searchedSocketDirectories(), [
    { path: '/run/user/4321/preforkd', uid, isPreferred: false },
  ])
})

test('makeSocketDirectory: accepts only a private directory', async (t) => {
  const path = join(shortTempDirectory(t), 'd')
  t.throws(() => makeSocketDirectory(join(path, 'below')), /cannot create .*: ENOENT/)
  makeSocketDirectory(path)
  t.doesNotThrow(() => makeSocketDirectory(path))
  symlinkSync(path, `${path}-link`)
  t.throws(() => makeSocketDirectory(`${path}-link`), /is not a directory/)
  chmodSync(path, 0o701)
  t.throws(() => makeSocketDirectory(path), /is accessible to other users/)
})

test('removeStaleSockets: removes a socket only if its process and listener are gone', async (t) => {
  const directory = shortTempDirectory(t)
  const at = (name: string) => join(directory, name)
  const listPids = (kind: 'server' | 'list') => listSockets(directory, kind).map(({ pid }) => pid)
  // Linux has no pids above 4,194,304.
  const listening = await openListener(controlAddress(at('5000001.sock')), 8)
  t.teardown(() => closeListener(listening))
  const stale = await openListener(controlAddress(at('stale')), 8)
  for (const name of [
    '1-4026532000.sock',
    '5000002.sock',
    '5000003.list.sock',
    `${process.pid}.sock`,
  ]) {
    linkSync(at('stale'), at(name))
  }
  closeListener(stale)
  t.strictSame(listPids('list'), [5_000_003])
  await removeStaleSockets(directory)
  t.strictSame(new Set(listPids('server')), new Set([5_000_001, process.pid]))
  t.notOk(existsSync(at('5000003.list.sock')))
})
