/** When the event `health` fires. */

import { test } from 'tap'
import {
  type AlertState,
  type HealthReading,
  needsHealthEvent,
  nextAlertState,
} from '../../../../src/features/admin/health-events.js'

test('nextAlertState: reports bad at once, and good after 30 s without a relapse', async (t) => {
  // One reading every 10 s.
  for (const [readings, expected] of [
    ['good warn good', ''],
    ['bad bad warn bad', 'bad at 0'],
    ['good bad good good good good good', 'bad at 10, good at 50'],
    ['bad good good good bad good good good', 'bad at 0'],
    ['bad good good good machine', 'bad at 0'],
    ['bad warn warn warn warn good', 'bad at 0'],
    ['bad good warn good good bad', 'bad at 0, good at 40, bad at 50'],
    ['machine good machine bad machine bad', 'machine at 0, bad at 30'],
    ['machine bad kids bad kids machine', 'machine at 0, bad at 10, kids at 20'],
    ['kids good outage kids outage', 'kids at 0, outage at 20'],
    ['outage kids kids kids kids kids outage', 'outage at 0'],
    ['outage bad bad bad bad outage', 'outage at 0, outage at 50'],
    ['kids good bad good kids', 'kids at 0'],
    ['kids good bad good good kids', 'kids at 0, kids at 50'],
    ['kids bad good good good good', 'kids at 0, good at 50'],
  ] as const) {
    let state: AlertState = { reported: 'good' }
    const events = readings.split(' ').flatMap((kind, index) => {
      const previous = state
      state = nextAlertState(state, kind as HealthReading, index * 10_000)
      return !needsHealthEvent(previous, state) ? [] : `${state.reported} at ${index * 10}`
    })
    t.equal(events.join(', '), expected, readings)
  }
})
