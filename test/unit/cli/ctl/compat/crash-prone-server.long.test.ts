/** Recognizing a parent of release 0.1.0 whose files are gone, without connecting to it. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, copyFileSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { type Test, test } from 'tap'
import {
  findServerThatWouldCrash,
  wouldCrashOnConnect,
} from '../../../../../src/cli/ctl/compat/crash-prone-server.js'
import { chooseServer } from '../../../../../src/cli/ctl/discovery.js'
import { controlAddress } from '../../../../../src/features/admin/control-socket.js'
import { closeListener } from '../../../../../src/system/sockets/listeners.js'
import { openListener } from '../../../../../src/system/sockets/open-listener.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'

/** A release whose "addon" is a copy of `cat`, so that running it maps the file. */
function createRelease(t: Test) {
  const folder = shortTempDirectory(t)
  const addon = join(folder, 'prebuilds/linux/preforkd.node')
  const adminModule = join(folder, 'dist/admin/desk.js')
  for (const file of [addon, adminModule]) mkdirSync(dirname(file), { recursive: true })
  copyFileSync('/bin/cat', addon)
  writeFileSync(adminModule, '')
  const start = async (fds: number[] = [], env = {}) => {
    const child = spawn(addon, { argv0: 'cat', env, stdio: ['pipe', 'pipe', 'ignore', ...fds] })
    const closed = once(child, 'close')
    t.teardown(async () => {
      child.stdin?.end()
      await closed
    })
    child.stdin?.write('x')
    await once(child.stdout as Readable, 'data')
    return child.pid as number
  }
  return { folder, addon, adminModule, start }
}

test('wouldCrashOnConnect: is true only for an old parent whose installed files are missing', async (t) => {
  const { addon, adminModule, start } = createRelease(t)
  const addonFd = openSync(addon, 'r')
  const pids = [await start(), await start([addonFd]), await start([], { PREFORKD_KID: '1' })]
  closeSync(addonFd)
  const verdicts = () => pids.map(wouldCrashOnConnect)
  t.strictSame(verdicts(), [false, false, false])
  rmSync(adminModule)
  t.strictSame(verdicts(), [true, false, false], 'an old parent, a newer parent, and a kid')
  writeFileSync(adminModule, '')
  rmSync(addon)
  t.strictSame(verdicts(), [true, false, false], 'another release was installed in its place')
})

test('findServerThatWouldCrash: finds the 0.1.0 parent with missing files that owns a socket file', async (t) => {
  const { folder, adminModule, start } = createRelease(t)
  const listenAt = async (path: string) => {
    const listener = await openListener(controlAddress(path), 8)
    t.teardown(() => closeListener(listener))
    return listener.fd
  }
  const [path, namesake] = [join(folder, 'old.sock'), join(folder, 'dist/old.sock')]
  const pid = await start([await listenAt(path)])
  await listenAt(namesake)
  rmSync(adminModule)
  t.equal(findServerThatWouldCrash(namesake), undefined)
  await t.rejects(chooseServer({ control: path }), { message: `pid ${pid} runs preforkd 0.1.0` })
  t.equal(findServerThatWouldCrash(join(folder, 'gone/old.sock')), pid, 'in case of doubt')
})
