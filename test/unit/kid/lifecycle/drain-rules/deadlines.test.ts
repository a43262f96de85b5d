/** When the steps of a drain end. */

import { test } from 'tap'
import {
  deadlinesOf,
  measureProgress,
} from '../../../../../src/kid/lifecycle/drain-rules/deadlines.js'
import type { DrainFacts } from '../../../../../src/kid/lifecycle/drain-rules/facts.js'
import {
  type DrainState,
  newDrainState,
} from '../../../../../src/kid/lifecycle/drain-rules/state.js'
import type { KidSettings } from '../../../../../src/protocol/kid-settings.js'
import { policiesWith } from '../../../../support/harness/policies.js'

type Changes = Partial<Omit<DrainState, 'settings'>> & {
  settings?: Partial<KidSettings>
  hasListeners?: boolean
}

/** The reload of an app with a SIGTERM listener, whose last response was 1 s into the drain. */
function createDrain({ settings, hasListeners = true, ...changes }: Changes) {
  const allSettings = {
    policies: policiesWith(),
    waitForWork: 'on',
    hasClients: true,
    maxKids: 1,
    ...settings,
  }
  const state = {
    ...newDrainState(allSettings as KidSettings),
    startedAt: 0,
    lastResponseAt: 1_000,
    killDeadline: 30_000,
    parentTimeoutMs: 30_000,
    ...changes,
  }
  return { state, facts: { runsApp: true, signal: { hasListeners } } as DrainFacts, now: 0 }
}

const stop = { isStopping: true }
const single = { settings: { reloadStep: 0 } }
const noCode = { hasListeners: false }

// biome-ignore format: one per line
const rows: [title: string, changes: Changes, workPollsRawStallSignalCloseExitLingerGracePeers: number[]][] = [
  ['a reload', {}, [16, 5, 25, 15, 25, 27, 29.5, 15, 27, 15]],
  ['a stop', stop, [4, 0, 5, 0, 25, 27, 29.5, 15, 27, 5]],
  ['a duration in a reload', { settings: { waitForWork: 8_000 } }, [9, 5, 25, 15, 25, 27, 29.5, 15, 27, 15]],
  ['a duration in a stop', { ...stop, settings: { waitForWork: 8_000 } }, [9, 0, 5, 0, 25, 27, 29.5, 15, 27, 5]],
  ['a duration beyond the timeout', { settings: { waitForWork: 60_000 } }, [25, 5, 25, 15, 25, 27, 29.5, 15, 27, 15]],
  ['a late response', { ...stop, lastResponseAt: 24_000 }, [25, 0, 5, 0, 25, 27, 29.5, 15, 27, 5]],
  ['raw traffic in a reload', { lastRawActivityAt: 8_000 }, [23, 5, 25, 15, 25, 27, 29.5, 15, 27, 15]],
  ['raw traffic in a stop', { ...stop, lastRawActivityAt: 8_000 }, [5, 0, 5, 0, 25, 27, 29.5, 15, 27, 5]],
  ['the same without shutdown code', { ...stop, ...noCode, lastRawActivityAt: 8_000 }, [11, 0, 5, 0, 25, 29, 29.5, 29, 29, 15]],
  ['no shutdown code', noCode, [25, 5, 25, 25, 25, 29, 29.5, 29, 29, 15]],
  ['a stop without shutdown code', { ...stop, ...noCode }, [4, 0, 5, 0, 25, 29, 29.5, 29, 29, 15]],
  ['too many recycled kids', { ...noCode, isExpedited: true }, [4, 0, 5, 0, 25, 29, 29.5, 29, 29, 15]],
  ['an app with drainGrace', { settings: { policies: policiesWith({ drainGrace: '5s' }) } }, [16, 5, 25, 15, 25, 27, 29.5, 15, 15, 15]],
  ['a short timeout', { killDeadline: 4_000, parentTimeoutMs: 4_000 }, [2, 2, 2, 2, 2, 3, 3.6, 2, 3, 2]],
  ['a stop in a container', { ...stop, killDeadline: 9_000, parentTimeoutMs: 9_000 }, [4, 0, 4.5, 0, 4.5, 6.75, 8.5, 4.5, 6.75, 4.5]],
  ['a reload of one copy', single, [4, 0, 5, 0, 25, 27, 29.5, 0, 27, 2]],
  ['a stop whose backlog took 10 s', { ...stop, killDeadline: 20_000 }, [4, 0, 5, 0, 15, 17, 19.5, 5, 17, 5]],
]
for (const [title, changes, expectedSeconds] of rows) {
  test(`deadlinesOf: ${title}`, async (t) => {
    const seconds = Object.values(deadlinesOf(createDrain(changes))).map((ms) => ms / 1_000)
    t.strictSame(seconds, expectedSeconds)
  })
}

// biome-ignore format: one per line
const progressRows: [when: string, changes: Changes, waits: boolean][] = [
  ['in a reload', {}, true],
  ['after the signal', { closeStreamsAt: 1_000 }, false],
  ['when the time is up', { killDeadline: 0 }, false],
  ['in a stop', stop, false],
  ['in a reload of one copy', single, false],
  ['in a reload of one copy with drainGrace', { settings: { reloadStep: 0, policies: policiesWith({ drainGrace: '5s' }) } }, true],
]
for (const [when, changes, waits] of progressRows) {
  test(`measureProgress: ${when}, there is ${waits ? 'still' : 'no'} time for a request`, async (t) => {
    t.equal(measureProgress(createDrain(changes)).hasNoTimeForRequests, !waits)
  })
}

test('measureProgress: only an app with shutdown code gets more time for unread input', async (t) => {
  const isOverAt = (now: number, changes: Changes) =>
    measureProgress({ ...createDrain({ ...stop, ...changes }), now }).isPastInputDeadline
  t.strictSame(
    [isOverAt(0, noCode), isOverAt(14_999, {}), isOverAt(15_000, {})],
    [true, false, true],
  )
})
