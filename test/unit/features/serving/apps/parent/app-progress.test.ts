/** Tests what the parent concludes from the progress of apps without clients. */

import { test } from 'tap'
import { trackAppProgress } from '../../../../../../src/features/serving/apps/parent/app-progress.js'
import { parseOptions } from '../../../../../../src/options/parse.js'
import { openGuardedPipe } from '../../../../../../src/system/descriptors.js'

const options = parseOptions({ app: 'worker.js', listen: 'off' })

test('trackAppProgress: a reload waits longer only if the last kid that was up had loaded', async (t) => {
  const kids = new Map<number, object>()
  const feature = trackAppProgress({ parent: { state: { kids } } } as never)
  for (const [title, generation, steps, isExpectedToLoad] of [
    ['the first kid', 1, 'loaded up finished', false],
    ['a restart', 1, 'loaded up', false],
    ['a bad release', 2, '', true],
    ['a second bad release', 3, '', true],
    ['a release with a loop', 4, 'up drained loaded', true],
    ['the release after that', 5, 'up', false],
  ] as const) {
    const number = kids.size + 1
    kids.set(number, { isExitExpected: steps.includes('drained') })
    const spec = { options, identifiers: { number, generation } }
    const resource = feature.createKidResource?.(spec as never, undefined as never, openGuardedPipe)
    t.strictSame(resource?.settings?.(Number), { isExpectedToLoad }, title)
    if (steps.includes('up')) feature.onEvent?.({ type: 'up', kid: number })
    const handlers = resource?.notificationHandlers
    if (steps.includes('loaded')) handlers?.appLoaded?.({ type: 'appLoaded' })
    if (steps.includes('finished')) handlers?.appFinished?.({ type: 'appFinished' })
    const stats = feature.kidStats?.({ number, index: 0, pid: 1 })
    t.strictSame(stats, steps.includes('finished') ? { finished: true } : {}, title)
    feature.onKidExit?.(number, { code: 0, signal: null }, 'requested')
  }
})
