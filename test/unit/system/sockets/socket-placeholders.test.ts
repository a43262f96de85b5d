/** The files that stand in for Unix sockets during a stop. */

import { chownSync, statSync } from 'node:fs'
import { type Test, test } from 'tap'
import { parseListenAddress, type UnixAddress } from '../../../../src/options/listen-address.js'
import { closeListener } from '../../../../src/system/sockets/listeners.js'
import { openListener } from '../../../../src/system/sockets/open-listener.js'
import { probePath } from '../../../../src/system/sockets/socket-file.js'
import { SocketPlaceholders } from '../../../../src/system/sockets/socket-placeholders.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'

async function listenAt(t: Test, path: string) {
  const listener = await openListener(
    parseListenAddress(`unix:${path}?mode=0660`) as UnixAddress,
    8,
  )
  t.teardown(() => closeListener(listener))
  return listener
}

const skip = process.getuid?.() !== 0 && 'needs root'

test('SocketPlaceholders: a placeholder has the owner and mode of the removed file', {
  skip,
}, async (t) => {
  const path = `${shortTempDirectory(t)}/socket`
  const listener = await listenAt(t, path)
  chownSync(path, 65_534, 65_534)
  const { uid, gid, mode } = statSync(path)
  const placeholders = new SocketPlaceholders()
  placeholders.removeFileOf(listener)
  placeholders.create()
  t.has(statSync(path), { uid, gid, mode })
  placeholders.close()
  t.equal((await probePath(path)).kind, 'nothing')
})

for (const when of ['before', 'after']) {
  test(`SocketPlaceholders: a server that takes the path ${when} a placeholder keeps it`, async (t) => {
    const path = `${shortTempDirectory(t)}/socket`
    const placeholders = new SocketPlaceholders()
    placeholders.removeFileOf(await listenAt(t, path))
    if (when === 'after') placeholders.create()
    await listenAt(t, path)
    placeholders.create()
    placeholders.close()
    t.equal((await probePath(path)).kind, 'running')
  })
}
