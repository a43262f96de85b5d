/** Tests what the parent checks before it enforces the timeout of a silent kid. */

import { test } from 'tap'
import type { ActionExecutor, ActionsHost } from '../../../src/parent/loop/actions.js'
import {
  pingSilentKids,
  refreshKidStateBeforeKill,
  refreshPingedKids,
} from '../../../src/parent/loop/liveness.js'
import { FakeClock } from '../../support/harness/fake-clock.js'
import { hasSettled } from './fakes.js'

for (const [title, isStopped, isDebugged, hasPing, expected] of [
  ['refreshKidStateBeforeKill: a running kid is not reported as stopped', false, false, true, []],
  [
    'refreshKidStateBeforeKill: a kid that a signal has stopped is reported',
    true,
    false,
    true,
    ['stopped'],
  ],
  ['refreshKidStateBeforeKill: a kid at a breakpoint is reported', false, true, true, ['stopped']],
  [
    'refreshKidStateBeforeKill: a stopped kid without an open ping or order is not reported',
    true,
    true,
    false,
    [],
  ],
] as const) {
  test(title, async (t) => {
    const performedActions: string[] = []
    const recordAction = (what: string) => () => void performedActions.push(what)
    const process = {
      pipes: { readPendingStatuses: recordAction('read') },
      cpuStarvation: { isStopped },
    }
    const actions = { processOf: () => process, reportCpuStarvation: recordAction('core') }
    const kids = new Map([[1, { generation: 1, ping: hasPing ? {} : undefined }]])
    const parent = {
      state: { kids },
      mayBeInDebugger: () => isDebugged,
      dispatch: ({ type }: { type: string }) => void performedActions.push(type),
    }
    refreshKidStateBeforeKill(
      parent as unknown as ActionsHost,
      actions as unknown as ActionExecutor,
      1,
    )
    t.strictSame(performedActions, ['read', 'core', ...expected])
  })
}

type KidRecord = { ping?: { isLate: boolean } | undefined; order?: object }

/** A parent with these kids, numbered from 1, whose processes are all stopped. */
function createParent(
  records: KidRecord[],
  { isTraced = false, mayBeInDebugger: isDebugged = false } = {},
) {
  const events: object[] = []
  const kids = new Map(records.map((kid, at) => [at + 1, Object.assign(kid, { number: at + 1 })]))
  const process = { cpuStarvation: { isStopped: true, isTraced } }
  const parent = {
    state: { kids },
    mayBeInDebugger: () => isDebugged,
    dispatch: (event: object) => void events.push(event),
  }
  const actions = { processOf: () => process, reportCpuStarvation: () => {} }
  return { events, parts: [parent, actions] as unknown as [ActionsHost, ActionExecutor] }
}

test('refreshKidStateBeforeKill: distinguishes a kid stopped by a signal from one stopped by a debugger', async (t) => {
  for (const [cause, bySignal] of [
    [{}, true],
    [{ isTraced: true }, false],
    [{ mayBeInDebugger: true }, false],
  ] as const) {
    const { events, parts } = createParent([{ order: {} }], cause)
    for (const kid of [1, 2]) refreshKidStateBeforeKill(...parts, kid)
    t.strictSame(events, [{ type: 'stopped', kid: 1, bySignal }], JSON.stringify(cause))
  }
})

test('refreshPingedKids: checks only the kids with an open ping', async (t) => {
  const { events, parts } = createParent([{ order: {} }, { ping: { isLate: false } }])
  refreshPingedKids(...parts)
  t.strictSame(events, [{ type: 'stopped', kid: 2, bySignal: true }])
})

test('pingSilentKids: waits until each kid has answered its ping or is late, for at most a second', async (t) => {
  const clock = new FakeClock(t)
  const silentKid: KidRecord = { ping: { isLate: false } }
  const { events, parts } = createParent([silentKid, {}])
  const unanswered = pingSilentKids(...parts)
  t.match(events, [{ type: 'stopped' }, { type: 'pingAll' }])
  await clock.advanceAsync(989)
  t.notOk(await hasSettled(unanswered))
  await clock.advanceAsync(1)
  t.ok(await hasSettled(unanswered))
  const late = pingSilentKids(...parts)
  silentKid.ping = { isLate: true }
  await clock.advanceAsync(30)
  t.ok(await hasSettled(late))
})
