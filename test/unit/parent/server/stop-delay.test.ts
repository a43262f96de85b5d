/** Tests how long a graceful stop waits for load balancers and for TCP handshakes. */

import { pino } from 'pino'
import { type Test, test } from 'tap'
import type { Parent } from '../../../../src/parent/loop/parent.js'
import { delayStop } from '../../../../src/parent/server/stop-delay.js'
import { binding } from '../../../../src/system/binding.js'
import { hasFacility } from '../../../../src/system/facilities.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../support/harness/replace.js'

interface Setup {
  stopDelay?: number
  /** When the last handshake completes. */
  handshakeMs?: number
  cancelMs?: number
  takesOrders?: boolean
  kind?: 'tcp' | 'unix'
}

/** Delays a stop, and returns what happens within 5 s, each with its time. */
async function runDelay(t: Test, setup: Setup): Promise<string> {
  const { stopDelay, handshakeMs = 0, cancelMs = 5_000, takesOrders = true, kind = 'tcp' } = setup
  const clock = new FakeClock(t)
  const startedAt = clock.now
  const events: string[] = []
  const record = (event: string) => {
    events.push(`${event} ${clock.now - startedAt}`)
    return 0
  }
  replaceProperties(t, binding, { refuseNew: () => record('refuse') })
  replaceProperties(t, binding, { halfOpen: () => Number(clock.now - startedAt < handshakeMs) })
  const parent = {
    listeners: [{ address: { kind } }],
    state: { settings: { takesOrders } },
    options: { stopDelay },
    sendCommand: record,
  }
  const cancel = delayStop(parent as unknown as Parent, pino({ enabled: false }), () =>
    record('stop'),
  )
  await clock.advanceAsync(cancelMs)
  cancel()
  await clock.advanceAsync(5_000)
  return events.join(', ')
}

const cases: [title: string, Setup, events: string][] = [
  ['waits 50 ms for untracked handshakes', {}, 'refuse 0, stop 50'],
  ['waits for a handshake in progress', { handshakeMs: 200 }, 'refuse 0, stop 210'],
  ['waits about a second at most', { handshakeMs: 9_000 }, 'refuse 0, stop 1010'],
  ['does not wait for a Unix socket', { kind: 'unix' }, 'stop 0'],
  ['does not lock out the clients of a server', { takesOrders: false }, 'stop 0'],
  ['serves on during stopDelay', { stopDelay: 300 }, 'closing 0, refuse 300, stop 350'],
  ['can be canceled during stopDelay', { stopDelay: 300, cancelMs: 299 }, 'closing 0'],
  ['can be canceled before the first poll', { cancelMs: 49 }, 'refuse 0'],
  ['can be canceled between polls', { handshakeMs: 200, cancelMs: 100 }, 'refuse 0'],
]
const skip = !hasFacility('socketFilter') && 'needs socket filters'
for (const [title, setup, events] of cases) {
  test(`delayStop: ${title}`, { skip }, async (t) => {
    t.equal(await runDelay(t, setup), events)
  })
}
