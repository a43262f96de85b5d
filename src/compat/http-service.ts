/** Checks the result of `http()`, which may come from another release's preforkd/http. */

import { KidError } from '../common/errors.js'

/** The version of `HttpService`. */
export const httpServiceVersion = 1

/** Throws KidError if this kid cannot use the service of the handler at `path`. */
export function assertCompatibleService(
  // The first release has the same shape but no version. Builds before it had no `server`.
  { version = 1, server }: { readonly version?: number; readonly server?: object },
  path: string,
): void {
  const isNewer = version > httpServiceVersion
  if (!isNewer && server !== undefined) return
  throw new KidError(
    `handler ${path} imports preforkd/http from ${isNewer ? 'a later' : 'an earlier'} release, which this server cannot use: install the same version as the server`,
  )
}
