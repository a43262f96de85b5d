/** Runs `preforkd ctl` commands inside the test process. */

import type { ControlClient } from '../../../src/cli/ctl/client.js'
import { runCtlCommand } from '../../../src/cli/ctl/commands.js'

/** Runs a command and returns its output. `line` is the command's name and arguments. */
export async function ctlOutput(
  controlClient: ControlClient,
  line: string,
  { json = false, seconds = '0.5' } = {},
): Promise<string> {
  const [name = '', ...args] = line.split(' ')
  const parts: string[] = []
  await runCtlCommand(name, {
    controlClient,
    args,
    json,
    seconds,
    write: (text) => void parts.push(text),
  })
  return parts.join('')
}
