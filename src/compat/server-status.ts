/**
 * Infers what the status of an earlier release does not say. The status itself is not completed,
 * because `--json` prints it as the server has sent it.
 */

import { dirname } from 'node:path'
import { isSameFile, resolveDirectorySymlinks } from '../common/directory.js'
import { workingDirectoryLink } from '../system/processes/process-info.js'

/**
 * The start of the current logged overload, or 0. Older servers report only since when connections
 * have been waiting.
 */
export function loggedOverloadSince(status: {
  readonly overloadedSince: number
  readonly overloadToldSince?: number
}): number {
  return status.overloadToldSince ?? status.overloadedSince
}

/** An older server would ignore the request for a canary, and deploy to every kid at once. */
export function supportsCanary(status: { readonly canary?: unknown } | undefined): boolean {
  return status?.canary !== undefined
}

/** The directory of a server that reports no project. */
export function inferProjectDirectory(pid: number): string {
  return resolveDirectorySymlinks(workingDirectoryLink(pid))
}

/**
 * Guesses whether a server without the route /configuration was started from `file`, which is in
 * the project at `projectPath`. The oldest releases report no project either.
 */
export function mayBeStartedFrom(
  status: { readonly pid: number; readonly projects?: readonly { readonly realPath: string }[] },
  file: string,
  projectPath: string | undefined,
): boolean {
  return (
    status.projects?.some(({ realPath }) => realPath === projectPath) ??
    isSameFile(workingDirectoryLink(status.pid), dirname(file))
  )
}
