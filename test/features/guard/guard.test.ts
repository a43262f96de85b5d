/** What the parent finds and undoes of what other processes do to its listeners; without any kid. */

import { once } from 'node:events'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { Guard } from '../../../src/features/guard/guard.js'
import { lookAt, mend } from '../../../src/features/guard/system/mending.js'
import { LingeringClose } from '../../../src/parent/loop/lingering-close.js'
import { shed } from '../../../src/parent/loop/shedding.js'
import { binding } from '../../../src/system/binding.js'
import {
  accept,
  close,
  isNonBlocking,
  read,
  setNonBlocking,
} from '../../../src/system/descriptors.js'
import { errnoName } from '../../../src/system/errno.js'
import { closeListener, type Listener, waiting } from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/new-listener.js'
import { until } from '../../harness/processes.js'
import { anyPath, anyPort, listening, portOf, queued } from '../../system/sockets.js'

const open = () => true
const closed = () => false
const skip = process.platform !== 'linux' && 'only Linux tells, and lets others do it'

/** What a connection has to read whose client has said nothing yet; the errno's name. */
async function readsFirst(t: Test, listener: Listener): Promise<string> {
  await queued(t, listener)
  const fd = accept(listener.fd)
  const got = read(fd, Buffer.alloc(8))
  close(fd)
  return got < 0 ? errnoName(got) : `${got} bytes`
}

interface Change {
  readonly title: string
  readonly by: (listener: Listener, t: Test) => unknown
  readonly done: readonly string[]
  /** Why it cannot be undone. */
  readonly code?: string
}

const changes: readonly Change[] = [
  { title: 'made to block', by: ({ fd }) => setNonBlocking(fd, false), done: ['blocking'] },
  { title: 'without a backlog', by: ({ fd }) => binding.listen(fd, 0), done: ['backlog'] },
  { title: 'lingering', by: ({ fd }) => binding.setLinger(fd, 3_600), done: ['SO_LINGER'] },
  { title: 'never lingering', by: ({ fd }) => binding.setLinger(fd, 0), done: ['SO_LINGER'] },
  {
    title: 'waiting for clients to speak first',
    by: ({ fd }) => binding.setOption(fd, 'TCP_DEFER_ACCEPT', 1),
    done: ['TCP_DEFER_ACCEPT'],
  },
  { title: 'shut down', by: ({ fd }) => binding.shutdownRead(fd), done: ['shut'] },
  {
    title: 'shut down twice, and changed otherwise',
    by({ fd }) {
      setNonBlocking(fd, false)
      for (let kid = 0; kid < 2; kid++) binding.shutdownRead(fd)
    },
    done: ['shut', 'blocking'],
  },
  {
    title: 'moved to another port',
    by({ fd }) {
      binding.shutdownRead(fd)
      binding.listen(fd, 8)
    },
    done: ['shut'],
  },
  {
    title: 'bound to another port',
    async by({ fd }, t) {
      const other = await listening(t)
      const port = portOf(other)
      binding.shutdownRead(other.fd)
      binding.shutdownRead(fd)
      t.equal(binding.bindTcp(fd, anyPort.host, port), 0)
      binding.listen(fd, 8)
    },
    done: ['shut'],
    code: 'EINVAL',
  },
  {
    title: 'shut down, and somebody else has its port',
    async by(listener, t) {
      binding.shutdownRead(listener.fd)
      await listening(t, { ...anyPort, port: portOf(listener) })
    },
    done: ['shut'],
    code: 'EADDRINUSE',
  },
]

for (const { title, by, done, code } of changes) {
  t.test(`a listener ${title}`, { skip }, async (t) => {
    const listener = await listening(t)
    const wanted = lookAt(listener)
    const guard = new Guard([listener], { commanded: true, backlog: 8 })
    t.strictSame(guard.look(open), [])
    await by(listener, t)
    t.strictSame(guard.look(closed), [], 'one that the server has closed is not looked at')
    t.strictSame(guard.look(open), [{ listener: 0, done, code }])
    t.strictSame(guard.look(open), [], 'it is told once')
    if (code !== undefined) return
    t.strictSame(lookAt(listener), wanted)
    t.equal(await readsFirst(t, listener), 'EAGAIN', 'a connection waits for its client')
  })
}

t.test(
  'a port that was asked for, and options that were handed in, come back',
  { skip },
  async (t) => {
    const first = await openListener({ ...anyPort, host: '::1' }, 8)
    closeListener(first)
    const listener = await listening(t, { ...anyPort, host: '::1', port: portOf(first) })
    binding.setLinger(listener.fd, 5)
    binding.setOption(listener.fd, 'TCP_DEFER_ACCEPT', 10)
    const wanted = lookAt(listener)
    // The kernel makes more of it, because it counts retries.
    t.match(wanted, { SO_LINGER: 5, TCP_DEFER_ACCEPT: 15 })
    const guard = new Guard([listener], { commanded: true, backlog: 8 })
    binding.setLinger(listener.fd, -1)
    binding.setOption(listener.fd, 'TCP_DEFER_ACCEPT', 0)
    binding.shutdownRead(listener.fd)
    guard.look(open)
    t.strictSame(lookAt(listener), wanted)
  },
)

t.test('a Unix listener cannot listen again, and has its backlog unseen', { skip }, async (t) => {
  const listener = await listening(t, anyPath(t))
  const guard = new Guard([listener], { commanded: true, backlog: 8 })
  binding.listen(listener.fd, 0)
  t.strictSame(guard.look(open), [])
  // A queue of 0 takes one, and refuses the next with EAGAIN.
  const path = listener.address.kind === 'unix' ? listener.address.path : ''
  const sockets = [1, 2, 3].map(() => connect(path).on('error', () => {}))
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  for (const socket of sockets) socket.destroy()
  binding.shutdownRead(listener.fd)
  t.ok(waiting(listener) < 0, 'it is not one at which somebody always waits')
  t.strictSame(guard.look(open), [{ listener: 0, done: ['shut'], code: 'EINVAL' }])
})

t.test(
  'of a server that accepts by itself only that it listens is guarded',
  { skip },
  async (t) => {
    const listener = await listening(t)
    const guard = new Guard([listener], { commanded: false, backlog: 8 })
    setNonBlocking(listener.fd, false)
    binding.listen(listener.fd, 3)
    t.strictSame(guard.look(open), [])
    t.equal(isNonBlocking(listener.fd), false)
    binding.shutdownRead(listener.fd)
    t.match(guard.look(open), [{ done: ['shut'] }])
  },
)

t.test(
  'of a descriptor that is none, everything is wrong and nothing throws',
  { skip },
  async (t) => {
    const lost = { ...(await listening(t)), fd: 987_654 }
    const wanted = lookAt(lost)
    for (const done of Object.keys(wanted) as (keyof typeof wanted)[]) {
      t.equal(mend(lost, done, wanted), 'EBADF', done)
    }
  },
)

t.test(
  'shedding never waits: neither for a client to come nor for one that takes nothing',
  async (t) => {
    const listener = await listening(t)
    setNonBlocking(listener.fd, false)
    // Broken, this holds the whole process.
    t.strictSame(shed(listener, 1, undefined), { count: 0 })
    t.equal(isNonBlocking(listener.fd), true)
    // As a kid may do it. The connections inherit it.
    binding.setLinger(listener.fd, 3_600)
    const client = binding.socket(4)
    binding.connectTcp(client, '127.0.0.1', portOf(listener))
    await until(() => waiting(listener) > 0, 'it to wait')
    // More than the client's kernel takes while nobody reads. Broken, this waits for an hour.
    const reply = { overloadReply: 'x'.repeat(1 << 20), lingering: new LingeringClose() }
    t.strictSame(shed(listener, 1, reply), { count: 1 })
    reply.lingering.closeAll()
    close(client)
  },
)
