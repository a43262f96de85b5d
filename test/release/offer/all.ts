/** All that a built checkout offers to its users, a line for each thing. */

import type { Test } from 'tap'
import { exitCodesOf, helpOf, optionsAmong, valuesOfCommand } from './command.js'
import { exportsOf } from './exports.js'
import { optionsOf, serversWithAll } from './options.js'
import { runningOf } from './running.js'

/**
 * What programs use: exports, types and options. What people and other programs use: the command, the status of a server, and
 * the protocol of kids.
 */
export async function offersOf(t: Test, folder: string): Promise<string[]> {
  const help = await helpOf(folder)
  const flags = optionsAmong(help)
  return [
    ...(await exportsOf(folder)),
    ...(await optionsOf(folder, flags)),
    // What a flag takes may grow.
    ...help.map((line) => line.replace(/ [<[].*/, ' VALUE')),
    ...(await valuesOfCommand(folder, await serversWithAll(folder, flags))),
    ...(await exitCodesOf(folder)),
    ...(await runningOf(t, folder)),
  ]
}
