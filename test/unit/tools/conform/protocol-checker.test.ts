/** Tests that `preforkd conform` applies the same protocol rules as a real parent. */

import t from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import { buildCoreSettings } from '../../../../src/parent/loop/settings.js'
import { parseStatus } from '../../../../src/protocol/statuses.js'
import { ProtocolChecker } from '../../../../src/tools/conform/protocol-checker.js'
import { stateViolations } from '../../core/invariants.js'

/** Replays commands (`> ...`) and status lines, and returns the first violation. */
function replay(...lines: string[]): string | undefined {
  const options = parseOptions({ kid: 'kid', kids: 1, lateAfter: 'never' })
  const checker = new ProtocolChecker({
    ...buildCoreSettings(options, []),
    isBacklogLengthKnown: [true, true],
  })
  for (const line of lines) {
    const [, seq, listener, count] = /^> accept (\d+) (\d+) (\d+)$/.exec(line) ?? []
    if (seq !== undefined) checker.recordOrder(Number(seq), Number(listener), Number(count))
    else if (line === '> leave') checker.recordLeave()
    else if (line === '> report') checker.recordReportRequest()
    else {
      const status = parseStatus(line)
      const violation = typeof status === 'string' ? status : checker.checkStatus(status)
      if (violation !== undefined) return violation
    }
    // The checker keeps a real parent's state, so the same invariants must hold.
    const [fault] = stateViolations(checker.state)
    if (fault !== undefined) return `after ${line}: ${fault}`
  }
  return undefined
}

t.test('ProtocolChecker: accepts valid protocol sequences', async (t) => {
  const startupLines = ['idle 2', '> accept 1 0 1', 'accepted 1 1']
  for (const lines of [
    ['idle 1', '> accept 1 0 1', 'accepted 1 0', '> accept 2 1 1', 'accepted 2 1', 'done 2 1'],
    [...startupLines, '> accept 2 0 1', 'accepted 2 1', 'done 1 1', 'done 2 1'],
    [...startupLines, 'label 1 reading', 'done 1 1', 'leaving tired'],
    ['idle 1', '> accept 1 0 1', 'leaving tired', 'accepted 1 0'],
    ['idle 1', 'leaving tired', '> accept 1 0 1', 'accepted 1 1', 'done 1 1'],
    ['idle 1', '> accept 1 0 1', '> leave', 'accepted 1 1', 'leaving tired', 'done 1 1'],
    ['> leave', 'idle 1'],
    [...startupLines, 'detach 1 1', '> report', 'detached 1 chat', 'reported 1', 'ended 1'],
    ['idle 1', '> report'],
    ['idle 2 clients', ...startupLines.slice(1), '> report', 'client 1 10.0.0.2:5', 'reported 0'],
    [...startupLines, 'park 1 1', 'waiting 1', 'resume 1 1', 'waiting 0', 'done 1 1'],
    [...startupLines, 'park 1 1', 'done 0 1'],
    [...startupLines, 'park 1 1', '> leave', 'resume 1 1', 'cut 1 1'],
    [...startupLines, 'skip 1 1', '> accept 2 0 2', 'accepted 2 2', 'park 2 2', 'cut 0 2'],
    [
      'idle 1',
      '> accept 1 0 1',
      'accepted 1 1',
      'park 1 1',
      '> accept 2 0 1',
      'resume 1 1',
      'accepted 2 0',
    ],
  ]) {
    t.equal(replay(...lines), undefined, lines.join(', '))
  }
})

t.test('ProtocolChecker: reports each kind of protocol violation', async (t) => {
  for (const [lines, expected] of [
    [['accepted 1 0'], 'sent accepted before idle'],
    [['idle 1', 'idle 1'], 'sent idle twice'],
    [['idle 1', 'accepted 1 0'], 'answered order 1, but no order is open'],
    [['idle 1', '> accept 2 0 1', 'accepted 1 0'], 'answered order 1 instead of 2'],
    [['idle 1', '> accept 1 0 1', 'accepted 1 2'], 'reported 2 accepted, but the order was for 1'],
    [['idle 1', 'done 1 1'], 'reported done for order 1, but holds no connection from it'],
    [['idle 1', 'client 1 x'], 'sent client without a report request'],
    [['idle 1', 'reported 0'], 'sent reported without a report request'],
    [['idle 1', 'park 1 1'], 'reported parked for order 1, but holds no connection from it'],
    [['idle 1', 'resume 1 1'], 'reported 1 resumed, but has only 0 parked'],
    [['idle 1', 'waiting 1'], 'reported 1 waiting requests, but has only 0 parked connections'],
    [['idle 1', 'cut 0 1'], 'reported 1 cut, but has only 0 parked'],
  ] as const) {
    t.equal(replay(...lines), expected)
  }
})
