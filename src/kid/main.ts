/** The two entry points of a kid: one for handlers, and one that is preloaded before an app. */

import { isMainThread } from 'node:worker_threads'
import { environmentNames } from '../protocol/limits.js'
import type { ImportModule } from './lifecycle/kid-process.js'
import { type FeatureEntry, runKid } from './lifecycle/startup.js'

/**
 * Marks a kid that was started from a descriptor, with the script's normal path as the next
 * argument.
 */
const descriptorStartFlag = '--preserve-symlinks-main'

/**
 * Runs a kid for a handler module or a program per connection. `available` lists the features that
 * it may attach.
 */
export function main(available: readonly FeatureEntry[]): void {
  const { argv, execArgv } = process
  const flagIndex = execArgv.lastIndexOf(descriptorStartFlag)
  if (argv[1]?.startsWith('/proc/self/fd/') && flagIndex >= 0) {
    // Hide how the kid was started: the handler sees the normal path, its child processes do not
    // inherit the flag, and no module mistakes this one for `require.main`.
    argv.splice(1, 1)
    execArgv.splice(flagIndex, 1)
    Reflect.deleteProperty(process, 'mainModule')
  }
  void runKid(available)
}

/**
 * Preloaded with `--import`; Node.js runs the app when this settles. The app's child
 * processes and worker threads may inherit the flag and get here too, but they are not kids.
 */
export async function app(available: readonly FeatureEntry[], load?: ImportModule): Promise<void> {
  if (!isMainThread || process.env[environmentNames.protocol] === undefined) return
  // The last flag loads this file, and the app's child processes do not need it.
  process.execArgv.splice(-2)
  await runKid(available, load)
}
