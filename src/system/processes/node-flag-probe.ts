/** Asks Node.js how it parses a flag, because no list covers all Node.js and V8 flags. */

import { spawnSync } from 'node:child_process'
import { nodeExecutable } from './start-process.js'

/**
 * How Node.js parses a flag. `complete`: it needs no further argument. `open`: the next argument is
 * its value. `joined`: it needs a value after `=`. undefined: Node.js has no such flag.
 */
type NodeFlagKind = 'complete' | 'open' | 'joined' | undefined

/** Each reload resolves `npm start` again, and a probe would block the parent. */
const kindsByFlag = new Map<string, NodeFlagKind>()

/** Runs node with the flag, once. It exits before it loads any code, within 15 ms of CPU time. */
export function probeNodeFlag(flag: string): NodeFlagKind {
  const isAllowed = process.allowedNodeEnvironmentFlags.has(flag)
  // Node.js would run the script of `--run` despite `--version`.
  if ((isAllowed && flag.includes('=')) || flag.startsWith('--run=')) return 'complete'
  // Ignore other short flags: they mean something else to people who start servers.
  if (!isAllowed && !/^--\w/.test(flag)) return undefined
  if (kindsByFlag.has(flag)) return kindsByFlag.get(flag)
  const { NODE_OPTIONS: _, ...env } = process.env
  // The flag comes last, because `--env-file` would take `--version` for its value.
  const { status, stderr } = spawnSync(nodeExecutable(), ['--version', flag], {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: 5_000,
  })
  if (status === null) return undefined
  const kind = classifyFlag(flag, stderr)
  kindsByFlag.set(flag, kind)
  return kind
}

function classifyFlag(flag: string, stderr: string): NodeFlagKind {
  if (/ requires an argument$/m.test(stderr)) return 'open'
  if (/^Error: illegal value for flag /m.test(stderr) && !flag.includes('=')) return 'joined'
  // Any other error is about a flag that exists, such as one that must be used with another.
  return /: bad option: | is an invalid negation /.test(stderr) ? undefined : 'complete'
}
