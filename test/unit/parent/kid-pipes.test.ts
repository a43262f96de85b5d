/** Tests a kid's pipes without a kid: the test holds the kid's ends. */

import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { KidPipes } from '../../../src/parent/kids/kid-pipes.js'
import { binding } from '../../../src/system/binding.js'
import { close, read, setNonBlocking, writeText } from '../../../src/system/descriptors.js'
import { pollUntil } from '../../support/harness/fake-clock.js'
import { trackPipes } from './fakes.js'

function createPipes() {
  const { open, countOpenEnds } = trackPipes()
  const events: string[] = []
  const pipes = new KidPipes(
    {
      onStatus: ({ type }) => void events.push(type),
      onProtocolViolation: () => void events.push('broke'),
      onHangup: () => void events.push('hangup'),
    },
    open,
  )
  return { pipes, events, countOpenEnds }
}

/** Starts the pipes, with copies of the kid's ends as a spawn would make them. */
function startPipes(t: Test) {
  const created = createPipes()
  const kidFds = created.pipes.unnamedFds.map((fd) => binding.duplicate(fd, 3))
  const [commandFd = -1, statusFd = -1] = kidFds
  setNonBlocking(commandFd, true)
  created.pipes.start()
  const exit = () => {
    for (const fd of kidFds.splice(0)) close(fd)
  }
  t.teardown(() => {
    created.pipes.onReaped()
    exit()
  })
  return { ...created, exit, commandFd, sendStatus: (text: string) => writeText(statusFd, text) }
}

test("KidPipes: delivers pending statuses even if the kid's death is noticed first", async (t) => {
  const { pipes, events, sendStatus, exit, countOpenEnds } = startPipes(t)
  sendStatus('accepted 1 1\ndone 1 1\n')
  exit()
  pipes.onReaped()
  t.strictSame([events, countOpenEnds()], [['accepted', 'done'], 0])
})

test('KidPipes: reports invalid lines, and a closed pipe once, but not an empty pipe', async (t) => {
  const { pipes, events, sendStatus, exit } = startPipes(t)
  pipes.readPendingStatuses()
  sendStatus(`pong\nnonsense\n${'x'.repeat(100)}`)
  exit()
  await pollUntil(() => events.includes('hangup'))
  await nextTurn()
  t.strictSame(events, ['pong', 'broke', 'broke', 'hangup'])
})

test('KidPipes: ignore() stops all further statuses, even in the middle of a chunk', async (t) => {
  const { pipes, events, sendStatus, exit } = startPipes(t)
  events.push = (event: string) => {
    pipes.stopReading()
    return Array.prototype.push.call(events, event)
  }
  sendStatus('pong\npong\n')
  pipes.readPendingStatuses()
  exit()
  pipes.readPendingStatuses()
  t.strictSame([...events], ['pong'])
})

test('KidPipes: send never blocks, and tells a full pipe from a closed one', async (t) => {
  const { pipes, exit } = startPipes(t)
  const line = `${'x'.repeat(63)}\n`
  const results = new Set(Array.from({ length: 20_000 }, () => pipes.send(line)))
  t.strictSame([...results], ['sent', 'full'])
  exit()
  t.equal(pipes.send('ping\n'), 'gone')
})

test('KidPipes: after closeCommandPipe(), the kid reads EOF and can still send statuses', async (t) => {
  const { pipes, events, commandFd, sendStatus } = startPipes(t)
  pipes.closeCommandPipe()
  t.equal(read(commandFd, Buffer.alloc(1)), 0)
  // New pipes take over the number of the closed fd.
  const others = [createPipes(), createPipes()]
  t.equal(pipes.send('ping\n'), 'gone')
  for (const other of others) other.pipes.onSpawnFailed()
  sendStatus('pong\n')
  pipes.readPendingStatuses()
  t.strictSame(events, ['pong'])
})

test('KidPipes: abandon() closes all four pipe ends, and a later reaped() does nothing', async (t) => {
  const { pipes, countOpenEnds } = createPipes()
  pipes.onSpawnFailed()
  t.equal(countOpenEnds(), 0)
  t.doesNotThrow(() => pipes.onReaped())
})

test('KidPipes: a read from within a status callback keeps the order of the lines', async (t) => {
  const { pipes, events, sendStatus, exit } = startPipes(t)
  events.push = (event: string) => {
    if (Array.prototype.push.call(events, event) === 1) {
      sendStatus('ne 1 1\n')
      exit()
    }
    if (event !== 'hangup') pipes.readPendingStatuses()
    return events.length
  }
  sendStatus('pong\naccepted 1 1\ndo')
  await pollUntil(() => events.includes('hangup'))
  t.strictSame([...events], ['pong', 'accepted', 'done', 'hangup'])
})
