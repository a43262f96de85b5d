/** Completes the status of a server of an earlier release, so that commands see only today's. */

import { dirname } from 'node:path'
import { isSameFile, resolveDirectorySymlinks } from '../../../common/directory.js'
import {
  findProject,
  findProjectOrDirectory,
  type Project,
} from '../../../features/admin/project.js'
import { workingDirectoryLink } from '../../../system/processes/process-info.js'
import type { StatusResponse } from '../status-response.js'

/** What some releases omit. `crashes` and `release` stay undefined, because they are unknown. */
type AddedField =
  | 'canary'
  | 'failing'
  | 'findings'
  | 'options'
  | 'overloadToldSince'
  | 'programForks'
  | 'projects'

export type RawStatus = Omit<StatusResponse, AddedField | 'raw'> &
  Partial<Pick<StatusResponse, AddedField>>

export function completeStatus(raw: RawStatus): StatusResponse {
  return {
    canary: null,
    failing: false,
    findings: [],
    options: [],
    // These servers report only since when connections have been waiting.
    overloadToldSince: raw.overloadedSince,
    programForks: false,
    projects: [],
    ...raw,
    counters: { ...raw.counters, gaveUp: raw.counters.gaveUp ?? 0 },
    raw,
  }
}

/** The projects of a server. If it reports none, its working directory decides. */
export function inferProjects({ pid, projects }: StatusResponse): readonly Project[] {
  if (projects.length > 0) return projects
  return [findProjectOrDirectory(resolveDirectorySymlinks(workingDirectoryLink(pid)))]
}

/** Guesses whether a server without the route /configuration was started from `file`. */
export function mayBeStartedFrom({ pid, projects, raw }: StatusResponse, file: string): boolean {
  if (raw.projects === undefined) return isSameFile(workingDirectoryLink(pid), dirname(file))
  const projectPath = findProject(dirname(file))?.realPath
  return projects.some(({ realPath }) => realPath === projectPath)
}
