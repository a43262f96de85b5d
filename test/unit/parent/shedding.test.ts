/** Tests how the parent sheds connections, and how long it keeps those that get a reply. */

import { type Test, test } from 'tap'
import { LingeringClose } from '../../../src/parent/loop/lingering-close.js'
import { shedConnections } from '../../../src/parent/loop/shedding.js'
import {
  close,
  isNonBlocking,
  openSocketPair,
  read,
  setNonBlocking,
  write,
} from '../../../src/system/descriptors.js'
import { descriptorLimit } from '../../../src/system/processes/descriptor-limits.js'
import { backlogLength, shutDownListener } from '../../../src/system/sockets/listeners.js'
import { FakeClock, pollUntil } from '../../support/harness/fake-clock.js'
import { connectQueued, openTestListener } from '../system/sockets.js'
import { trackFile } from './fakes.js'

/** A connection that `lingering` takes over, after the client has sent `request`. */
function addClient(t: Test, lingering: LingeringClose, overloadReply: string, request = '') {
  const [clientFd, fd] = openSocketPair()
  for (const each of [clientFd, fd]) setNonBlocking(each, true)
  const countOpen = trackFile(fd)
  let isClientOpen = true
  const client = {
    send: (data: string | Buffer) => write(clientFd, Buffer.from(data)),
    /** What has arrived, followed by `<EOF>` if the parent has shut down its side. */
    receive(): string {
      const buffer = Buffer.alloc(1_024)
      const length = read(clientFd, buffer)
      if (length <= 0) return length === 0 ? '<EOF>' : ''
      return buffer.toString('latin1', 0, length) + client.receive()
    },
    hangUp() {
      if (isClientOpen) close(clientFd)
      isClientOpen = false
    },
    isLingering: () => countOpen() > 0,
  }
  t.teardown(client.hangUp)
  if (request !== '') client.send(request)
  lingering.add(fd, overloadReply)
  return client
}

function createLingering(t: Test) {
  const clock = new FakeClock(t)
  const lingering = new LingeringClose()
  t.teardown(() => lingering.closeAll())
  return { clock, lingering }
}

const httpReply = /^HTTP\/1.1 503 [^<]*\r\n\r\n<EOF>$/

test('LingeringClose: replies to a request that arrives in pieces, and closes after the client', async (t) => {
  const { lingering } = createLingering(t)
  const client = addClient(t, lingering, 'http', 'GET / HT')
  t.equal(client.receive(), '')
  client.send('TP/1.1\r\n')
  let received = ''
  await pollUntil(() => {
    received = client.receive()
    return received !== ''
  })
  t.match(received, httpReply)
  t.ok(client.isLingering())
  client.hangUp()
  await pollUntil(() => !client.isLingering())
})

test('LingeringClose: keeps each connection for 2 s', async (t) => {
  const { clock, lingering } = createLingering(t)
  for (const round of ['first', 'after an idle period']) {
    const first = addClient(t, lingering, 'busy\n')
    t.equal(first.receive(), 'busy\n<EOF>', round)
    await clock.advanceAsync(500)
    const second = addClient(t, lingering, 'http')
    const states = []
    for (const stepMs of [1_499, 1, 499, 1]) {
      await clock.advanceAsync(stepMs)
      states.push([first, second].filter((client) => client.isLingering()).length)
    }
    t.strictSame([states, clock.timerCount], [[2, 1, 1, 0], 0], round)
  }
})

test('LingeringClose: closeAll answers the requests that have arrived, and leaves no timer', async (t) => {
  const { clock, lingering } = createLingering(t)
  const client = addClient(t, lingering, 'http')
  client.send('GET / HTTP/1.1\r\n')
  lingering.closeAll()
  t.match(client.receive(), httpReply)
  t.strictSame([client.isLingering(), clock.timerCount], [false, 0])
  const later = addClient(t, lingering, 'http')
  await clock.advanceAsync(2_000)
  t.notOk(later.isLingering(), 'a later connection has its own timeout')
})

test('LingeringClose: discards at most 16 MiB', async (t) => {
  const { lingering } = createLingering(t)
  const client = addClient(t, lingering, 'busy\n')
  const chunk = Buffer.alloc(65_536)
  let bytesLeft = 16 * 1_048_576
  await pollUntil(() => {
    bytesLeft -= Math.max(0, client.send(chunk.subarray(0, bytesLeft)))
    return bytesLeft === 0
  })
  await pollUntil(() => !client.isLingering())
  t.equal(client.receive(), 'busy\n<EOF>')
})

test('LingeringClose: closes the oldest connection when it reaches its descriptor limit', async (t) => {
  const { lingering } = createLingering(t)
  const limit = Math.min(512, Math.floor(descriptorLimit() / 8))
  const [oldest, second] = Array.from({ length: limit }, () => addClient(t, lingering, 'busy\n'))
  t.ok(oldest?.isLingering())
  addClient(t, lingering, 'busy\n')
  t.strictSame([oldest?.isLingering(), second?.isLingering()], [false, true])
})

test('shed: takes at most the requested number, and never blocks on an empty backlog', async (t) => {
  const listener = await openTestListener(t)
  const clients = []
  for (let count = 0; count < 3; count++) clients.push(await connectQueued(t, listener))
  setNonBlocking(listener.fd, false)
  t.strictSame(shedConnections(listener, 2, undefined), { count: 2 })
  t.equal(backlogLength(listener), 1)
  t.ok(isNonBlocking(listener.fd), 'even if a kid has made the listener blocking')
  const lingeringClose = new LingeringClose()
  t.strictSame(shedConnections(listener, 5, { overloadReply: 'busy\n', lingeringClose }), {
    count: 1,
  })
  lingeringClose.closeAll()
  const replies = await Promise.all(
    clients.map(async (client) => (await client.toArray()).join('')),
  )
  t.strictSame(replies.sort(), ['', '', 'busy\n'])
  shutDownListener(listener)
  t.strictSame(shedConnections(listener, 5, undefined), { count: 0, code: 'EINVAL' })
})
