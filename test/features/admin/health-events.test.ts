/** When the event `health` fires. */

import { test } from 'tap'
import { type AlertState, nextAlertState } from '../../../src/features/admin/health-events.js'
import type { Health } from '../../../src/features/admin/report/health.js'

test('nextAlertState: reports bad at once, and good after 30 s without a relapse', async (t) => {
  // One reading every 10 s.
  for (const [readings, expected] of [
    ['good warn good', ''],
    ['bad bad warn bad', 'bad at 0'],
    ['good bad good good good good good', 'bad at 10, good at 50'],
    ['bad good good good bad good good good', 'bad at 0'],
    ['bad warn warn warn warn good', 'bad at 0'],
    ['bad good warn good good bad', 'bad at 0, good at 40, bad at 50'],
  ] as const) {
    let state: AlertState = { kind: 'good' }
    const events = readings.split(' ').flatMap((kind, index) => {
      const previousKind = state.kind
      state = nextAlertState(state, kind as Health['kind'], index * 10_000)
      return state.kind === previousKind ? [] : `${state.kind} at ${index * 10}`
    })
    t.equal(events.join(', '), expected, readings)
  }
})
