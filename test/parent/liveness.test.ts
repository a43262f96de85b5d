/** Tests what the parent checks before it enforces the timeout of a silent kid. */

import t from 'tap'
import type { Actions, ActionsHost } from '../../src/parent/loop/actions.js'
import { refreshBeforeKill } from '../../src/parent/loop/liveness.js'

for (const [title, isStopped, isDebugged, hasPing, expected] of [
  ['refreshBeforeKill: a running kid is not reported as stopped', false, false, true, []],
  [
    'refreshBeforeKill: a kid that a signal has stopped is reported',
    true,
    false,
    true,
    ['stopped'],
  ],
  ['refreshBeforeKill: a kid at a breakpoint is reported', false, true, true, ['stopped']],
  ['refreshBeforeKill: a stopped kid that owes no answer is not reported', true, true, false, []],
] as const) {
  t.test(title, async (t) => {
    const performedActions: string[] = []
    const recordAction = (what: string) => () => void performedActions.push(what)
    const process = { pipes: { readPending: recordAction('read') }, starvation: { isStopped } }
    const actions = { processOf: () => process, reportStarvation: recordAction('core') }
    const kids = new Map([[1, { generation: 1, ping: hasPing ? {} : undefined }]])
    const parent = {
      state: { kids },
      isDebugged: () => isDebugged,
      dispatch: ({ type }: { type: string }) => void performedActions.push(type),
    }
    refreshBeforeKill(parent as unknown as ActionsHost, actions as unknown as Actions, 1)
    t.strictSame(performedActions, ['read', 'core', ...expected])
  })
}
