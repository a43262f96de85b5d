/** What the parent does when the file of a Unix socket is deleted. No kids are involved. */

import { existsSync, rmSync, unlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { type Test, test } from 'tap'
import { restoreSocketFiles } from '../../../../../src/features/serving/listeners/socket-files/restore.js'
import { switchToReplacementSocket } from '../../../../../src/features/serving/listeners/socket-files/system/replacement-socket.js'
import { binding } from '../../../../../src/system/binding.js'
import { accept, close } from '../../../../../src/system/descriptors.js'
import { addBackupLink, type SocketFile } from '../../../../../src/system/sockets/socket-file.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { waitSomeTurns } from '../../../system/observe.js'
import { anyPath, connectQueued, openTestListener } from '../../../system/sockets.js'
import { ScriptedServer } from '../../scripted-server.js'

async function setUp(t: Test) {
  const address = anyPath(t)
  const [tcp, listener] = [await openTestListener(t), await openTestListener(t, address)]
  const listenerStates = [{ open: true }, { open: true }]
  const unwatched: number[] = []
  const server = Object.assign(new ScriptedServer({ stopTimeout: 1_000 }), {
    allListeners: [tcp, listener],
    parent: {
      state: { listeners: listenerStates },
      whileUnwatched(number: number, action: () => void) {
        unwatched.push(number)
        action()
      },
    },
  })
  const feature = restoreSocketFiles(server.view)
  t.teardown(() => feature.close?.())
  /** The number of lines that each of `count` ticks logs. */
  const tick = (count: number) =>
    Array.from({ length: count }, () => {
      feature.onTick?.()
      return server.takeLines().length
    })
  const prepare = (change: 'reload' | 'upgrade') => feature.prepareChange?.(change, server.options)
  return { path: address.path, listener, listenerStates, unwatched, server, feature, tick, prepare }
}

test('socket files: a deleted one is reported once, when two checks in a row miss it', async (t) => {
  const { path, listenerStates, tick, prepare } = await setUp(t)
  t.strictSame([tick(3), prepare('reload')], [[0, 0, 0], undefined])
  unlinkSync(path)
  t.strictSame(tick(4), [0, 1, 0, 0])
  listenerStates[1] = { open: false }
  t.strictSame(tick(2), [0, 0], 'a closed listener needs no file')
  listenerStates[1] = { open: true }
  t.strictSame(tick(2), [0, 1])
})

test("socket files: a deleted one is restored from its backup link, immediately after a kid's exit", async (t) => {
  const { path, listener, feature, tick } = await setUp(t)
  listener.file = addBackupLink(listener.file as SocketFile)
  unlinkSync(path)
  feature.onKidExit?.(1, {} as never, 'crashed')
  t.equal(existsSync(path), true)
  unlinkSync(path)
  t.strictSame([tick(1), existsSync(path)], [[0], false], 'another server may be taking it')
  t.strictSame([tick(1), existsSync(path)], [[0], true])
})

test('socket files: a reload replaces a deleted one with a new socket on the same descriptor', async (t) => {
  const { path, listener, unwatched, server, feature, tick, prepare } = await setUp(t)
  unlinkSync(path)
  tick(3)
  await prepare('reload')
  const { fd, file } = listener.successor ?? { fd: -1 }
  feature.onReloadEnded?.(true)
  t.strictSame([unwatched, listener.file, listener.successor], [[1], file, undefined])
  t.type(binding.getSocketName(fd), 'number', 'the second descriptor is closed')
  t.strictSame(server.takeLines(), [`info: listens at unix:${path} again`])
  t.doesNotThrow(() => switchToReplacementSocket(listener), 'without a successor, nothing changes')
  await connectQueued(t, listener)
  unlinkSync(path)
  t.strictSame(tick(2), [0, 1], 'another deletion is reported again')
})

test('socket files: a new socket has a backup link if the old one had one', async (t) => {
  const { path, listener, feature, prepare } = await setUp(t)
  listener.file = addBackupLink(listener.file as SocketFile)
  for (const file of [path, listener.file.link as string]) unlinkSync(file)
  await prepare('reload')
  feature.onReloadEnded?.(true)
  unlinkSync(path)
  feature.onKidExit?.(1, {} as never, 'crashed')
  await t.resolves(connectQueued(t, listener))
})

test('socket files: a failed reload closes the new socket, and a failed bind is logged', async (t) => {
  const { path, listener, server, feature, prepare } = await setUp(t)
  unlinkSync(path)
  await prepare('reload')
  t.equal(existsSync(path), true)
  feature.onReloadEnded?.(false)
  t.strictSame([existsSync(path), listener.successor], [false, undefined])
  rmSync(dirname(path), { recursive: true })
  await prepare('reload')
  t.match(server.takeLines(), [/^error: cannot listen on .*its directory does not exist/])
})

test('socket files: if one is deleted, an upgrade waits up to stopTimeout for its backlog to empty', async (t) => {
  const { path, listener, prepare } = await setUp(t)
  await connectQueued(t, listener)
  const clock = new FakeClock(t)
  unlinkSync(path)
  const emptyBacklog = () => {
    close(accept(listener.fd))
    clock.advance(999)
  }
  for (const end of [() => clock.advance(1_000), emptyBacklog]) {
    let isPrepared = false
    const prepared = prepare('upgrade')?.then(() => {
      isPrepared = true
    })
    await waitSomeTurns()
    t.equal(isPrepared, false)
    end()
    await prepared
  }
  t.equal(existsSync(path), false, 'the new parent opens the socket')
})
