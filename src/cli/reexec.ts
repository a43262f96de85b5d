/**
 * Keeps code that NODE_OPTIONS preloads, such as tracers and debuggers, out of the parent. It is
 * meant for the kids.
 */

import { setImmediate } from 'node:timers/promises'
import {
  logicalCwdVariable,
  symlinkedWorkingDirectory,
  toLogicalPath,
} from '../common/directory.js'
import { parentNodeOptions } from './node-options.js'

/** The variable that carries the original NODE_OPTIONS across the exec. */
const savedOptionsVariable = 'PREFORKD_NODE_OPTIONS'

/**
 * Re-executes the CLI in this process if NODE_OPTIONS has preloaded code: a tracer would send its
 * own spans and occupy an exporter's port. After the exec, restores NODE_OPTIONS, so that kids and
 * a new parent inherit it. If the exec fails, the CLI continues as it is.
 */
export async function reexecWithoutPreloads(): Promise<void> {
  const { env, argv, argv0, execArgv, execPath } = process
  const savedOptions = env[savedOptionsVariable]
  if (savedOptions !== undefined) {
    env.NODE_OPTIONS = savedOptions
    delete env[savedOptionsVariable]
    delete env[logicalCwdVariable]
    return
  }
  const { NODE_OPTIONS = '' } = env
  const parentOptions = parentNodeOptions(NODE_OPTIONS)
  if (parentOptions === undefined || process.platform !== 'linux') return
  const [, script = '', ...args] = argv
  try {
    const { replaceProcessImage } = await import('../system/processes/exec.js')
    // Let the event loop register the sockets that the preloaded code opened. Otherwise they would
    // look inherited.
    await setImmediate()
    // Without `--`, Node.js would read an --env-file among the arguments: see new-parent.ts.
    const commandLine = [argv0, ...execArgv, '--', toLogicalPath(script), ...args]
    const logicalCwd = symlinkedWorkingDirectory()
    replaceProcessImage(execPath, commandLine, {
      ...env,
      ...(logicalCwd && { [logicalCwdVariable]: logicalCwd }),
      NODE_OPTIONS: parentOptions,
      [savedOptionsVariable]: NODE_OPTIONS,
    })
  } catch {
    // The addon or /proc is missing. The server also works with the preloaded code.
  }
}
