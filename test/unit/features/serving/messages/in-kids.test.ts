/** The kid's side of messaging: when its channel opens, and how it reports dropped messages. */

import { test } from 'tap'
import { attach, channelOf } from '../../../../../src/features/serving/messages/in-kids.js'
import { Channel } from '../../../../../src/features/serving/messages/ipc/channel.js'
import { reportDroppedMessages } from '../../../../../src/features/serving/messages/kid/dropped-messages.js'
import { lostMessagesType } from '../../../../../src/features/serving/messages/protocol.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import { openPipe } from '../../../../../src/system/descriptors.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { withTimeout } from '../../../../support/harness/processes.js'

function createKid(kind: string, fds: object) {
  const inheritance = { settings: { serves: { kind }, ...fds } }
  return {
    startupInfo: inheritance,
    handleDependencies: { exitHooks: new Set() },
  } as unknown as KidProcess
}

test("kid messages: an app's channel opens at once, and a handler's after it has loaded", async (t) => {
  for (const kind of ['app', 'handler']) {
    const [down, up] = [openPipe(), openPipe()]
    const parent = new Channel({ in: up.readFd, out: down.writeFd })
    const kid = createKid(kind, { messagesInFd: down.readFd, messagesOutFd: up.writeFd })
    t.equal(channelOf(kid), undefined)
    const feature = attach(kid)
    t.equal(channelOf(kid) !== undefined, kind === 'app')
    feature.onHandlerLoaded?.()
    t.equal(kid.handleDependencies.exitHooks.size, 1, 'the last drops are reported on exit')
    channelOf(kid)?.send('last')
    // The channel does not keep the process alive.
    await withTimeout(Promise.all([feature.close?.(false), parent.closed]), 'the channel to close')
    t.equal(parent.traffic.received.messages, 1)
  }
})

test('kid messages: there is no channel unless both pipes exist', async (t) => {
  for (const fds of [{}, { messagesInFd: -1 }, { messagesOutFd: -1 }]) {
    const kid = createKid('app', fds)
    attach(kid).onHandlerLoaded?.()
    t.equal(channelOf(kid), undefined)
  }
})

test('dropped messages: are reported in batches, and again if the report is dropped', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const [kid, parent] = Channel.pair({ maxWaiting: 1_000 })
  const reports: number[] = []
  parent.answer(lostMessagesType, (count) => void reports.push(count))
  const reportNow = reportDroppedMessages(kid)
  const drop = (count: number) => {
    for (let i = 0; i < count; i++) kid.send('a', Buffer.alloc(1_000))
  }
  const expectReports = async (afterMs: number, expected: number[]) => {
    clock.advance(afterMs)
    await pollUntil(() => parent.traffic.received.messages === kid.traffic.sent.messages)
    await runTurns()
    t.strictSame(reports.splice(0), expected)
  }
  reportNow()
  drop(2)
  await expectReports(99, [])
  drop(1)
  await expectReports(1, [3])

  drop(2)
  // This message fills the buffer until the end of the tick.
  kid.send('a', Buffer.alloc(980))
  await expectReports(100, [])
  await expectReports(100, [2])

  drop(1)
  reportNow()
  await expectReports(50, [1])
  drop(1)
  await expectReports(50, [])
  parent.answer(lostMessagesType, () => Promise.reject(new Error('refused')))
  drop(1)
  await expectReports(50, [])
  parent.answer(lostMessagesType, (count) => void reports.push(count))
  reportNow()
  await expectReports(0, [])
  await kid.close()
})
