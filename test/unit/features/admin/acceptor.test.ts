/**
 * Only root and the server's user may administer it, even if the control socket's file is open to
 * others.
 */

import { spawn } from 'node:child_process'
import { chmodSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { createAcceptor } from '../../../../src/features/admin/acceptor.js'
import { openListener } from '../../../../src/system/sockets/open-listener.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'

const nobodyId = 65_534
/** A script that prints what it receives from the socket. */
const clientScript = "require('node:net').connect(process.argv[1]).pipe(process.stdout)"

for (const [server, user, isAdmitted] of [
  [0, nobodyId, false],
  [nobodyId, nobodyId, true],
  [nobodyId, 0, true],
] as const) {
  const title = `control socket: user ${user} ${isAdmitted ? 'may' : 'may not'} administer a server of user ${server}`
  t.test(title, { skip: process.geteuid?.() !== 0 && 'needs root' }, async (t) => {
    const path = join(shortTempDirectory(t), 's')
    const listener = await openListener({ kind: 'unix', name: 'a', path }, 8)
    chmodSync(dirname(path), 0o755)
    chmodSync(path, 0o666)
    const counts = { dropped: 0, refused: 0 }
    const acceptor = createAcceptor(listener, true, ({ socket }) => socket.end('in'), counts)
    const { geteuid } = process
    process.geteuid = () => server
    t.teardown(() => {
      if (geteuid !== undefined) process.geteuid = geteuid
      acceptor.close()
    })
    const { stdout } = spawn(process.execPath, ['-e', clientScript, path], { uid: user, gid: user })
    t.match(await text(stdout), isAdmitted ? /^in$/ : /^HTTP\/1\.1 403 /)
    t.equal(counts.refused, isAdmitted ? 0 : 1)
  })
}
