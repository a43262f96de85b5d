/** Which errors `kid.signal` has caused. */

import { setTimeout } from 'node:timers/promises'
import { test } from 'tap'
import { isDrainAbortError } from '../../../../src/kid/runtime/handler/drain-abort.js'

test('isDrainAbortError: other errors and other signals still fail during a drain', async (t) => {
  const [signal, other] = [AbortSignal.abort(), AbortSignal.abort()]
  const errorOf = (signal: AbortSignal) => setTimeout(0, 0, { signal }).catch((error) => error)
  for (const error of [signal.reason, await errorOf(signal)]) {
    t.ok(isDrainAbortError(error, { signal }))
    t.notOk(isDrainAbortError(error, new AbortController()))
  }
  for (const error of [other.reason, await errorOf(other), new Error('broken'), undefined])
    t.notOk(isDrainAbortError(error, { signal }))
})
