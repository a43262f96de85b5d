/** How an admin address limits its clients, and keeps its socket file. */

import { existsSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { type AdminClient, createAcceptor } from '../../../../src/features/admin/acceptor.js'
import { controlAddress, reopenWhenDeleted } from '../../../../src/features/admin/control-socket.js'
import { openListener } from '../../../../src/system/sockets/open-listener.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { FakeClock, pollUntil, runTurns } from '../../../support/harness/fake-clock.js'
import { listOpenFds } from '../../../support/harness/processes.js'
import { createRecordingLog } from '../scripted-server.js'

async function setUp(t: Test) {
  const path = join(shortTempDirectory(t), 's')
  const open = () => openListener(controlAddress(path), 32)
  const listener = await open()
  const clock = new FakeClock(t)
  const counts = { dropped: 0, refused: 0 }
  const clients: AdminClient[] = []
  const acceptor = createAcceptor(listener, true, (client) => clients.push(client), counts)
  t.teardown(() => {
    acceptor.close()
    for (const { socket } of clients) socket.destroy()
  })
  const addClient = () => {
    const socket = connect(path).on('error', () => {})
    t.teardown(() => socket.destroy())
  }
  const accepted = (count: number) => pollUntil(() => clients.length === count, `client ${count}`)
  const connectClients = async (count: number) => {
    for (let i = 0; i < count; i++) addClient()
    await accepted(clients.length + count)
    return clients.slice(-count) as [AdminClient, AdminClient, AdminClient]
  }
  const closed = () => clients.flatMap(({ socket }, i) => (socket.destroyed ? i : []))
  return {
    path,
    open,
    clock,
    counts,
    clients,
    acceptor,
    addClient,
    accepted,
    connectClients,
    closed,
  }
}

/** Lets the event loop poll its descriptors. A connection to a Unix socket is ready at once. */
async function pollOnce(): Promise<void> {
  await runTurns(2)
}

test('admin acceptor: at the limit of 16 clients, a new one replaces the longest idle, or waits', async (t) => {
  const { clock, counts, clients, addClient, accepted, connectClients, closed } = await setUp(t)
  const [active, recent, oldest] = await connectClients(16)
  t.strictSame([active.pid, active.uid], [process.pid, process.geteuid?.()])
  addClient()
  await pollOnce()
  t.equal(clients.length, 16, 'new clients get time to send their requests')
  Object.assign(active, { hasActiveRequest: true, lastProgressAt: 0 })
  recent.lastProgressAt = 600
  oldest.lastProgressAt = 500
  await pollOnce()
  t.equal(clients.length, 16, 'the parent does not spin on the waiting client')
  clock.advance(100)
  await accepted(17)
  t.strictSame([closed(), counts.dropped], [[2], 1])

  for (const client of clients) client.hasActiveRequest = true
  addClient()
  await pollOnce()
  active.socket.destroy()
  await accepted(18)
  t.equal(counts.dropped, 1, 'a client that leaves makes room at once')
})

test('admin acceptor: drops clients that neither send nor read for ten seconds', async (t) => {
  const { clock, acceptor, connectClients, closed } = await setUp(t)
  const [, waiting, notReading] = await connectClients(3)
  const closedAfter = (ms: number) => {
    clock.advance(ms)
    acceptor.dropStalledClients()
    return closed()
  }
  waiting.hasActiveRequest = notReading.hasActiveRequest = true
  notReading.socket.write('delivered')
  await pollOnce()
  notReading.socket.cork()
  notReading.socket.write('stuck')
  t.strictSame(closedAfter(10_000), [])
  t.strictSame(closedAfter(1), [0])
  t.strictSame(closedAfter(9_999), [0])
  t.strictSame(closedAfter(1), [0, 2])
})

test('admin acceptor: an idle client that has had its response is not unanswered', async (t) => {
  const { clock, counts, acceptor, connectClients, closed } = await setUp(t)
  const [answered] = await connectClients(2)
  answered.socket.write('response')
  await pollOnce()
  acceptor.dropStalledClients()
  clock.advance(10_001)
  acceptor.dropStalledClients()
  t.strictSame([closed(), counts.dropped], [[0, 1], 1])
})

test('admin acceptor: streams never keep other clients out, and 64 of them stay', async (t) => {
  const { connectClients, closed } = await setUp(t)
  for (let i = 0; i < 65; i++) {
    const [client] = await connectClients(1)
    client.hasActiveRequest = client.isStreaming = true
  }
  await connectClients(16)
  t.strictSame(closed(), [0])
})

test('admin acceptor: a drain waits for responses, but only until its timeout', async (t) => {
  const { clock, acceptor, connectClients, closed } = await setUp(t)
  const [, active] = await connectClients(2)
  active.hasActiveRequest = true
  const drained = acceptor.drain(500)
  await pollOnce()
  t.strictSame(closed(), [0])
  clock.advance(500)
  await drained
  t.strictSame(closed(), [0, 1])
})

test('admin acceptor: a handover closes the listener, and never deletes its socket file', async (t) => {
  const { path, acceptor } = await setUp(t)
  const fdCount = listOpenFds().length
  acceptor.handOver()
  t.ok(listOpenFds().length < fdCount)
  acceptor.close()
  t.strictSame([acceptor.isClosed, existsSync(path)], [true, true])
})

test('reopenWhenDeleted: recreates a socket that is missing at two checks, until it is closed', async (t) => {
  const { path, open, clock, acceptor, connectClients } = await setUp(t)
  const lines: string[] = []
  const openings: Promise<unknown>[] = []
  reopenWhenDeleted(acceptor, path, createRecordingLog(lines), () => {
    const opening = open()
    openings.push(opening)
    return opening
  })
  const openingsAfterCheck = async (meanwhile = () => {}) => {
    clock.advance(1_000)
    meanwhile()
    await Promise.all(openings)
    await nextTurn()
    return openings.length
  }
  t.equal(await openingsAfterCheck(), 0)
  rmSync(path)
  t.strictSame([await openingsAfterCheck(), await openingsAfterCheck()], [0, 1])
  await connectClients(1)
  t.equal(await openingsAfterCheck(), 1)
  t.match(lines, [/^info: the control socket .* has been created again$/])

  rmSync(path)
  await openingsAfterCheck()
  t.equal(await openingsAfterCheck(acceptor.close), 2)
  t.notOk(existsSync(path), 'a socket that opens after the close is removed')
  t.strictSame([await openingsAfterCheck(), await openingsAfterCheck()], [2, 2])
})
