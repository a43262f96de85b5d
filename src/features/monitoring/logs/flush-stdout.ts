/** Lets a slow reader take what a kid has buffered for an inherited stdout, before the kid exits. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'

const flushTimeoutMs = 5_000

export function attach({ drain }: KidProcess): KidFeature {
  const close = () =>
    new Promise<void>((resolve) => {
      if (process.stdout.writableLength === 0) return resolve()
      setTimeout(
        resolve,
        Math.min(flushTimeoutMs, drain.deadlines.exitDeadline - performance.now()),
      )
      // The callback runs after all earlier writes. EPIPE must not turn the exit into a crash.
      process.stdout.on('error', () => resolve()).write('', () => resolve())
    })
  return { close }
}
