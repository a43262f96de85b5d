/**
 * With `killChildren`, has the parent record each `detached` child before `spawn()` returns. Such a
 * child can be traced only to a living kid, and an app that restarts itself exits on the next line.
 */

import type { ChildProcess } from 'node:child_process'
import { subscribe } from 'node:diagnostics_channel'
import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { sendRequestSync } from '../../../kid/runtime/request-channel.js'
import { setCloseOnExec } from '../../../system/descriptors.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  const pipes = startupInfo.settings.descendantsPipes as readonly [number, number]
  for (const fd of pipes) setCloseOnExec(fd)
  function spawn(this: ChildProcess, options?: { detached?: boolean }): unknown {
    const result = Object.getPrototypeOf(this).spawn.call(this, options)
    if (options?.detached && this.pid !== undefined) sendRequestSync(pipes, 'record\n')
    return result
  }
  // Node.js publishes the object before it spawns, and the next tick may never come.
  subscribe('child_process', (message) => {
    const { process: child } = message as { process: ChildProcess }
    Object.defineProperty(child, 'spawn', { value: spawn, writable: true, configurable: true })
  })
  return {}
}
