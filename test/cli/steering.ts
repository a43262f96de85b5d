/** Runs `preforkd ctl` commands inside the test process. */

import type { Control } from '../../src/features/admin/ctl/ctl-client.js'
import { runNamed } from '../../src/features/admin/ctl/ctl-commands.js'

/** Runs a command and returns its output. `line` is the command's name and arguments. */
export async function written(
  control: Control,
  line: string,
  { json = false, seconds = '0.5' } = {},
): Promise<string> {
  const [name = '', ...args] = line.split(' ')
  const parts: string[] = []
  await runNamed(name, { control, args, json, seconds, write: (text) => void parts.push(text) })
  return parts.join('')
}
