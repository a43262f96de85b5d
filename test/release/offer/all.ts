/** Lists the public surface of a built checkout, one line per item. */

import type { Test } from 'tap'
import { exitCodesOf, helpOf, optionsAmong, valuesOfCommand } from './command.js'
import { exportsOf } from './exports.js'
import { optionsOf, serversWithAll } from './options.js'
import { runningOf } from './running.js'

/**
 * Lists what programs use (exports, types and options), and what people and tools use (the CLI, the
 * server's status, and the kid protocol).
 */
export async function offersOf(t: Test, folder: string): Promise<string[]> {
  const help = await helpOf(folder)
  const flags = optionsAmong(help)
  return [
    ...(await exportsOf(folder)),
    ...(await optionsOf(folder, flags)),
    // Ignore a flag's values here, because new ones may be added.
    ...help.map((line) => line.replace(/ [<[].*/, ' VALUE')),
    ...(await valuesOfCommand(folder, await serversWithAll(folder, flags))),
    ...(await exitCodesOf(folder)),
    ...(await runningOf(t, folder)),
  ]
}
