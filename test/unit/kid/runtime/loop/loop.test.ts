/** How a kid's loop handles orders, tested without a parent. */

import t from 'tap'
import { systemIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import { formatKidTitle, Loop } from '../../../../../src/kid/runtime/loop/loop.js'
import type { KidStartupInfo } from '../../../../../src/kid/runtime/loop/startup-info.js'
import {
  close,
  openPipe,
  read,
  setNonBlocking,
  writeText,
} from '../../../../../src/system/descriptors.js'

const noop = () => {}
const noopEvents = {
  leave: noop,
  pressure: noop,
  report: noop,
  room: noop,
  unpark: noop,
  closing: noop,
  finish: noop,
  expire: noop,
  proceed: noop,
  rebalance: noop,
  retire: noop,
  trim: noop,
}

t.test('process title: shows pending, idle or the number of connections', async (t) => {
  const inheritance = { number: 3, settings: {} } as unknown as KidStartupInfo
  const titles = [undefined, 0, 2].map((working) => formatKidTitle(inheritance, working))
  t.strictSame(
    titles,
    ['pending', 'idle', 'busy 2'].map((state) => `preforkd: kid 3 ${state}`),
  )
})

t.test('blocking kid: does not forget an order that arrives at the end of its turn', async (t) => {
  const [commands, statuses] = [openPipe(), openPipe()]
  setNonBlocking(statuses.readFd, true)
  const { title } = process
  let skippedMs = 0
  const world = { ...systemIo, now: () => systemIo.now() + skippedMs }
  t.teardown(() => {
    process.title = title
    for (const fd of [commands.writeFd, statuses.readFd, statuses.writeFd]) close(fd)
  })
  const inheritance = {
    number: 1,
    listeners: [],
    commandFd: commands.readFd,
    statusFd: statuses.writeFd,
    settings: { skipGone: 'off', serves: { kind: 'handler' }, blocking: 'on', slots: 1 },
  }
  const loop = new Loop(world, inheritance as unknown as KidStartupInfo, noopEvents)
  const dispatch = loop.dispatch.bind(loop)
  // The kid has just found no next order. Now one arrives, but the turn has already lasted too
  // long.
  loop.dispatch = (event) => {
    dispatch(event)
    if (event.type !== 'report' || skippedMs > 0) return
    writeText(commands.writeFd, 'next 2 0 1\n')
    skippedMs = 60_000
  }
  loop.commandWatcher.start()
  writeText(commands.writeFd, 'accept 1 0 1\n')
  const buffer = Buffer.alloc(100)
  let output = ''
  // Bounded, so that a missing answer fails the test instead of hanging it.
  for (let turns = 0; turns < 1_000_000 && !output.includes('accepted 2 0'); turns++) {
    await new Promise((resolve) => setImmediate(resolve))
    output += buffer.toString('latin1', 0, Math.max(0, read(statuses.readFd, buffer)))
  }
  t.equal(output, 'accepted 1 0\naccepted 2 0\n', 'the second order is answered too')
})
