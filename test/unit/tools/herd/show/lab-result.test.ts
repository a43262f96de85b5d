/** Tests what `preforkd herd --json` prints, on sample results. */

import t from 'tap'
import { buildLabResult } from '../../../../../src/tools/herd/show/lab-result.js'
import { sampleMeasurement, sampleRunLine } from '../../../../support/fakes/herd-results.js'

t.test('herd --json: has the verdict, a finding per strategy, and the records', async (t) => {
  const options = {
    ...sampleRunLine.options,
    strategies: ['accept', 'poll'] as const,
    shapes: ['trickle'] as const,
    kids: [8],
    rounds: 3,
  }
  const { perConnection } = sampleMeasurement('accept', 'trickle')
  const lines = options.strategies.flatMap((strategy) =>
    [1, 2, 3].map((round) =>
      sampleMeasurement(strategy, 'trickle', 8, round, {
        perConnection: {
          ...perConnection,
          kidSwitchesVoluntary: round + (strategy === 'poll' ? 7 : 0),
        },
      }),
    ),
  )
  const run = { ...sampleRunLine, options }
  t.strictSame(buildLabResult([run, ...lines]), {
    verdict:
      'Verdict: with 8 idle kids, a connection costs 2.0 context switches with accept, and 9.0 with poll (a herd).',
    strategies: [
      {
        strategy: 'accept',
        herd: 'no',
        kids: 8,
        switchesPerConnection: { median: 2, min: 1, max: 3 },
      },
      {
        strategy: 'poll',
        herd: 'yes',
        kids: 8,
        switchesPerConnection: { median: 9, min: 8, max: 10 },
      },
    ],
    warnings: [],
    records: [run, ...lines],
  })
})

t.test('herd --json: warns of a busy machine, a skipped strategy and missing rounds', async (t) => {
  const { strategies, warnings } = buildLabResult([
    sampleRunLine,
    { type: 'unavailable', strategy: 'flock', reason: 'no locks' },
    sampleMeasurement('accept', 'trickle', 8, 1, { others: 0.6 }),
  ])
  t.equal(strategies[0]?.herd, 'unknown')
  t.match(warnings.join('\n'), /too busy to measure.*\nflock was skipped: no locks\nNot measured/)
})
