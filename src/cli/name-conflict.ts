/** Keeps `preforkd start NAME` from reaching another project's server in place of this directory's. */

import { dirname } from 'node:path'
import { findProjectOrDirectory, type Project } from '../features/admin/project.js'
import { findConfigurationFile, readDefinedNames } from './configuration-file.js'
import { NoServerError } from './ctl/client.js'
import { belongsToCurrentUser, type FoundServer, type FoundSupervisor } from './ctl/discovery.js'
import { isInWorkingDirectory } from './ctl/targets.js'
import { isOtherProject } from './project-match.js'
import type { ServerRecord } from './state/server-record.js'

/** What is known about the servers of one name. */
interface Namesakes {
  readonly servers: readonly FoundServer[]
  /** All running lists, whether or not they have the name. */
  readonly lists: readonly FoundSupervisor[]
  /** The server of that name that last ran in the working directory. */
  readonly localServer: ServerRecord | undefined
}

/**
 * @throws NoServerError if `ctl start NAME` would reach another project, although `cwd` has a
 * server of that name
 */
export async function assertNoNameConflict(
  name: string,
  cwd: string,
  namesakes: Namesakes,
): Promise<void> {
  const { lists, localServer } = namesakes
  const ownProjects = [findProjectOrDirectory(cwd), ...(localServer?.projects ?? [])]
  const isForeign = (projects: readonly Project[]) =>
    ownProjects.every((own) => isOtherProject(own, projects))
  const targets = findProjectsOfTargets(name, namesakes)
  if (targets.length === 0 || !targets.every(isForeign)) return
  const file = await findDefiningFile(name, cwd)
  if (file === undefined && localServer === undefined) return
  const ownList = lists.find((list) => belongsToCurrentUser(list) && isInWorkingDirectory(list))
  const ownStart =
    file === undefined
      ? 'repeat its command'
      : ownList === undefined
        ? `type preforkd --daemon --only ${name}`
        : `type preforkd ctl start ${name} --pid ${ownList.report.pid}`
  throw new NoServerError(
    `${name} is a server of ${file ?? cwd}, but also of ${targets[0]?.at(-1)?.path}, which is running: for the one here, ${ownStart}; for the other, type preforkd ctl start ${name}`,
  )
}

/** `ctl start` prefers this user's processes, and then a running server to a list's stopped one. */
function findProjectsOfTargets(name: string, { servers, lists }: Namesakes) {
  const owners = lists.filter(({ report }) => report.servers.some((each) => each.name === name))
  const ranks: readonly (readonly (FoundServer | FoundSupervisor)[])[] = [
    servers.filter(belongsToCurrentUser),
    owners.filter(belongsToCurrentUser),
    servers,
    owners,
  ]
  return (ranks.find(({ length }) => length > 0) ?? []).map(({ report }) =>
    'file' in report ? [findProjectOrDirectory(dirname(report.file))] : report.projects,
  )
}

async function findDefiningFile(name: string, cwd: string): Promise<string | undefined> {
  const file = findConfigurationFile(cwd)
  const defined = file === undefined ? undefined : await readDefinedNames(file)
  return defined?.names.includes(name) ? file : undefined
}
