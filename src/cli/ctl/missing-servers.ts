/** Names the servers that have left a record in the state directory, but are not found running. */

import { tryStat } from '../../common/directory.js'
import type { Project } from '../../features/admin/project.js'
import { printNotice } from '../notices.js'
import { isOtherProject } from '../project-match.js'
import { readServerRecords } from '../state/server-record.js'

const maxNames = 10

/**
 * Prints the newest of them, of one project or of all. A record does not show whether its server is
 * down: it may also run with a custom control socket, or with none.
 */
export function reportMissingServers(
  found: readonly { readonly name: string }[],
  project?: Project,
): void {
  const records = readServerRecords(process.env).filter(
    ({ name, command, isAttempt, projects }) =>
      !isAttempt &&
      // Only a named server has a command, which `start NAME` can repeat while its directory exists.
      command !== undefined &&
      tryStat(command.cwd) !== undefined &&
      !found.some((each) => each.name === name) &&
      !(project && isOtherProject(project, projects)),
  )
  const names = [...new Set(records.map(({ name }) => name))]
  if (names.length === 0) return
  const list = names.slice(0, maxNames).join(', ') + (names.length > maxNames ? ' and more' : '')
  const [subject, name] = names.length === 1 ? ['it', list] : ['one', 'NAME']
  printNotice(
    `ran earlier, but not found now: ${list}; if ${subject} is down, type preforkd start ${name}`,
  )
}
