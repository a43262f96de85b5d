/**
 * Keeps the code that an app preloads, such as tracers and debuggers, out of the parent. It is
 * meant for the kids.
 */

import { setImmediate } from 'node:timers/promises'
import {
  logicalCwdVariable,
  symlinkedWorkingDirectory,
  toLogicalPath,
} from '../common/directory.js'
import { hidePreloads, restorePreloads } from './parent-preloads.js'

/**
 * Re-executes the CLI in this process if Node.js has preloaded code: a tracer would send its own
 * spans and occupy an exporter's port. After the exec, restores the arguments and NODE_OPTIONS for
 * the kids and a new parent. If the exec fails, the CLI continues as it is.
 */
export async function reexecWithoutPreloads(): Promise<void> {
  const { env, argv, argv0, execArgv, execPath } = process
  if (restorePreloads(process)) {
    delete env[logicalCwdVariable]
    return
  }
  const [, script = '', ...args] = argv
  const typed = { args: [toLogicalPath(script), ...args], env }
  const start = hidePreloads(typed)
  if (start === typed) return
  try {
    const { replaceProcessImage } = await import('../system/processes/exec.js')
    // Let the event loop register the sockets that the preloaded code opened. Otherwise they would
    // look inherited.
    await setImmediate()
    const logicalCwd = symlinkedWorkingDirectory()
    replaceProcessImage(execPath, [argv0, ...execArgv, ...start.args], {
      ...start.env,
      ...(logicalCwd && { [logicalCwdVariable]: logicalCwd }),
    })
  } catch {
    // The addon or /proc is missing. The server also works with the preloaded code.
  }
}
