/** What commands make of the state of a server in a list. Pure. */

import type { ListMemberReport, ServerState } from '../../features/admin/list-report.js'

/** Whether the server is starting, or waits for its next start. */
export function isAboutToStart(member: ListMemberReport | undefined): boolean {
  return member?.state === 'starting' || member?.state === 'resting'
}

/** The phase that commands show for a server that has no status of its own. */
export const phaseByState: Readonly<Record<ServerState, string>> = {
  starting: 'starting',
  up: 'running',
  resting: 'restarting',
  ended: 'stopped',
  failed: 'failed',
}
