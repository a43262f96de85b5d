/** Tests which descriptors and flags the launcher gets for each kind of kid. */

import childProcess, { type SpawnOptions } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { test } from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import { launchKid } from '../../../../src/parent/kids/spawn/launch.js'
import { pinRelease } from '../../../../src/parent/kids/spawn/release.js'
import { kidFileOffsets } from '../../../../src/system/processes/kid-files.js'
import { findLauncher } from '../../../../src/system/processes/launcher.js'
import type { Listener } from '../../../../src/system/sockets/listeners.js'
import { replaceProperties } from '../../../support/harness/replace.js'

test("launchKid: only preforkd's own kids run from open descriptors, and each kid gets a new session", async (t) => {
  let launched: unknown[] = []
  replaceProperties(t, childProcess, {
    spawn: (launcher: string, args: string[], options: SpawnOptions) => {
      const flags = args.slice(args.indexOf('-k'), args.indexOf('--')).join(' ')
      launched = [launcher, flags, options.stdio, options.detached]
      return new EventEmitter()
    },
  })
  const listeners = [{ name: 'a', fd: 30, successor: { fd: 31 } }] as Listener[]
  const identifiers = { number: 1, index: 0, generation: 1 }
  const stdio = ['ignore', 10, 11, 31, 20, 21]
  const openFiles = [40, 41, 42, 43]
  const openLauncher = `/proc/self/fd/${stdio.length + kidFileOffsets.launcher}`
  const cases: [PreforkerOptions, files: number[], launcher: string, flags: string][] = [
    [{ handler: '/h.js' }, [], findLauncher(), '-k 6'],
    [{ handler: '/h.js' }, openFiles, openLauncher, `-k ${6 + kidFileOffsets.node} -x`],
    [{ kid: 'kid' }, openFiles, openLauncher, '-k 6'],
  ]
  for (const [given, files, launcher, flags] of cases) {
    const options = parseOptions(given)
    const spec = { options, release: pinRelease(options), listeners, identifiers, files }
    const parts = [{ fds: { named: 20 }, unnamedFds: [21] }]
    launchKid(spec, [10, 11], parts, { onExit: () => {}, onViolation: () => {} })
    t.strictSame(launched, [launcher, flags, [...stdio, ...files], true], JSON.stringify(given))
  }
})
