/** Ends a kid's use of an inherited stdout: flushes it at the exit, and leaves it open for others. */

import { fstatSync } from 'node:fs'
import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'

const flushTimeoutMs = 5_000

export function attach({ drain }: KidProcess): KidFeature {
  // On a socket, as under systemd, `end()` calls shutdown(2), which ends every process's output.
  process.stdout._final = (callback) => callback()
  if (isStderrStdout()) process.stderr._final = process.stdout._final
  const close = () =>
    new Promise<void>((resolve) => {
      if (process.stdout.writableLength === 0) return resolve()
      const remainingMs = Math.max(0, drain.deadlines.exit - performance.now())
      setTimeout(resolve, Math.min(flushTimeoutMs, remainingMs))
      // EPIPE must not turn the exit into a crash.
      process.stdout.on('error', () => resolve()).on('finish', resolve)
      // The callback runs after all earlier writes.
      if (!process.stdout.writableEnded) process.stdout.write('', () => resolve())
    })
  return { close }
}

/** As in a cluster worker whose `stdio` says so. */
function isStderrStdout(): boolean {
  const stdout = fstatSync(1, { bigint: true })
  const stderr = fstatSync(2, { bigint: true })
  return stdout.dev === stderr.dev && stdout.ino === stderr.ino
}
