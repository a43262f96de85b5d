/** Tests that the real core detects simulated kids that block and answer their pings late. */

import t from 'tap'
import type { Effect } from '../../../../src/core/events.js'
import { step } from '../../../../src/core/state-machine.js'
import type { HandlerPhase } from '../../../../src/tools/simulate/client.js'
import { SimulatedServer } from '../../../../src/tools/simulate/server.js'
import { settingsWith } from '../../../support/harness/core-settings.js'

/**
 * Serves one request with this handler phase in a kid with `slots` slots, and summarizes the core's
 * effects.
 */
function serve(phase: HandlerPhase, slots: number) {
  const effects: Effect[] = []
  const settings = settingsWith({ startKids: 1, maxKids: 1, slots, hangTimeout: 4_000 })
  const server: SimulatedServer = new SimulatedServer(
    { ...settings, killsAnyHungKid: false },
    {
      step: (state, event, now) => {
        const stepResult = step(state, event, now)
        effects.push(...stepResult)
        return stepResult
      },
    },
  )
  server.run(100)
  server.connect(0, [{ delayMs: 0, handlerPhases: [phase] }])
  server.run(20_000)
  const count = (type: Effect['type']) => effects.filter((effect) => effect.type === type).length
  const reasons = effects.flatMap((effect) => (effect.type === 'kill' ? [effect.reason] : []))
  return {
    pings: count('ping'),
    blocked: count('blocked'),
    reasons,
    answered: server.service.answeredCount,
  }
}

t.test(
  'simulated hangTimeout: a blocked one-slot kid is logged, and still serves its client',
  async (t) => {
    for (const kind of ['compute', 'block'] as const) {
      const { pings, blocked, reasons, answered } = serve({ kind, durationMs: 9_000 }, 1)
      t.ok(pings > 0, 'the kid was pinged')
      t.strictSame({ blocked, reasons, answered }, { blocked: 1, reasons: [], answered: 1 }, kind)
    }
  },
)

t.test(
  'simulated hangTimeout: a blocked multi-slot kid is killed, but a waiting one is not',
  async (t) => {
    t.match(serve({ kind: 'compute', durationMs: 9_000 }, 2), { reasons: ['hangs'], answered: 0 })
    const { blocked, reasons, answered } = serve({ kind: 'wait', durationMs: 9_000 }, 2)
    t.strictSame({ blocked, reasons, answered }, { blocked: 0, reasons: [], answered: 1 })
  },
)
