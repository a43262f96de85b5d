/** Lists the public surface of a built checkout, one line per item. */

import type { Test } from 'tap'
import { listCliValues, listExitCodes, listHelp, optionFlags } from './command.js'
import { listExports } from './exports.js'
import { listOptions, serversCoveringAllOptions } from './options.js'
import { listRuntimeSurface } from './running.js'

/**
 * Lists what programs use (exports and options), and what people and tools use (the CLI, the
 * server's status, and the kid protocol). Waits for status fields that are among `expected`.
 */
export async function listPublicSurface(
  t: Test,
  folder: string,
  expected: readonly string[] = [],
): Promise<string[]> {
  const help = await listHelp(folder)
  const flags = optionFlags(help)
  const hasAdmin = flags.some(({ name }) => name === 'control')
  return [
    ...(await listExports(folder)),
    ...(await listOptions(folder, flags)),
    // Ignore a flag's values here, because new ones may be added.
    ...help.map((line) => line.replace(/ [<[].*/, ' VALUE')),
    ...(await listCliValues(folder, await serversCoveringAllOptions(folder, flags))),
    ...(await listExitCodes(folder)).filter((line) => hasAdmin || !line.includes(' ctl ')),
    ...(hasAdmin ? await listRuntimeSurface(t, folder, expected) : []),
  ]
}
