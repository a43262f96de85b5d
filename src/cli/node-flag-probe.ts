/** Detects whether a command-line flag that preforkd does not know is a Node.js flag. */

import { spawnSync } from 'node:child_process'

/**
 * How Node.js parses a flag. `complete`: it needs no further argument. `open`: the next argument is
 * its value. `joined`: it needs a value after `=`. undefined: Node.js has no such flag.
 */
export type NodeFlagKind = 'complete' | 'open' | 'joined' | undefined

/**
 * Runs node with the flag, because no list covers all Node.js and V8 flags and their values.
 * Node.js exits before it loads any code, within 15 ms of CPU time.
 */
export function probeNodeFlag(flag: string): NodeFlagKind {
  const isAllowed = process.allowedNodeEnvironmentFlags.has(flag)
  if (isAllowed && flag.includes('=')) return 'complete'
  // Ignore other short flags: they mean something else to people who start servers.
  if (!isAllowed && !/^--\w/.test(flag)) return undefined
  const { NODE_OPTIONS: _, ...env } = process.env
  const { status, stderr } = spawnSync(process.execPath, [flag, '--version'], {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: 5_000,
  })
  if (status === 0) return 'complete'
  if (/ requires an argument$/m.test(stderr)) return 'open'
  return /^Error: illegal value for flag /m.test(stderr) && !flag.includes('=')
    ? 'joined'
    : undefined
}
