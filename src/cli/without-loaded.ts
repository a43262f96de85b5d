/**
 * Keeps code that NODE_OPTIONS preloads, such as tracers and debuggers, out of the parent. It is
 * meant for the kids.
 */

import { setImmediate } from 'node:timers/promises'
import { asNamed } from '../directory.js'
import { partOfParent } from './loaded-code.js'

/** The variable that carries the original NODE_OPTIONS across the exec. */
const original = 'PREFORKD_NODE_OPTIONS'

/**
 * Re-executes the CLI in this process if NODE_OPTIONS has preloaded code: a tracer would send its
 * own spans and occupy an exporter's port. After the exec, restores NODE_OPTIONS, so that kids and
 * a new parent inherit it. If the exec fails, the CLI continues as it is.
 */
export async function startWithoutLoaded(): Promise<void> {
  const { env, argv, argv0, execArgv, execPath } = process
  const before = env[original]
  if (before !== undefined) {
    env.NODE_OPTIONS = before
    delete env[original]
    return
  }
  const { NODE_OPTIONS = '' } = env
  const own = partOfParent(NODE_OPTIONS)
  if (own === undefined || process.platform !== 'linux') return
  const [, program = '', ...args] = argv
  try {
    const { execute } = await import('./system/execute.js')
    // Let the event loop register the sockets that the preloaded code opened. Otherwise they would
    // look inherited.
    await setImmediate()
    const words = [argv0, ...execArgv, asNamed(program), ...args]
    execute(execPath, words, { ...env, NODE_OPTIONS: own, [original]: NODE_OPTIONS })
  } catch {
    // The addon or /proc is missing. The server also works with the preloaded code.
  }
}
