/**
 * Only root and the server's user may administer it, even if the control socket's file is open to
 * others.
 */

import { spawn } from 'node:child_process'
import { chmodSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { openDoor } from '../../../src/features/admin/door.js'
import { openListener } from '../../../src/system/sockets/new-listener.js'
import { shortDirectory } from '../../harness/places.js'

const nobody = 65_534
/** A script that prints what it receives from the socket. */
const client = "require('node:net').connect(process.argv[1]).pipe(process.stdout)"

for (const [server, user, enters] of [
  [0, nobody, false],
  [nobody, nobody, true],
  [nobody, 0, true],
] as const) {
  const what = `user ${user} ${enters ? 'steers' : 'does not steer'} a server of user ${server}`
  t.test(what, { skip: process.geteuid?.() !== 0 && 'needs root' }, async (t) => {
    const path = join(shortDirectory(t), 's')
    const listener = await openListener({ kind: 'unix', name: 'a', path }, 8)
    chmodSync(dirname(path), 0o755)
    chmodSync(path, 0o666)
    const counts = { dropped: 0, refused: 0 }
    const door = openDoor(listener, true, ({ socket }) => socket.end('in'), counts)
    const { geteuid } = process
    process.geteuid = () => server
    t.teardown(() => {
      if (geteuid !== undefined) process.geteuid = geteuid
      door.close()
    })
    const { stdout } = spawn(process.execPath, ['-e', client, path], { uid: user, gid: user })
    t.match(await text(stdout), enters ? /^in$/ : /^HTTP\/1\.1 403 /)
    t.equal(counts.refused, enters ? 0 : 1)
  })
}
