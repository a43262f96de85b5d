/** Finds the client addresses that hold the most slots, by asking the kids. */

import type { ServerView } from '../../../../parent/server/server-view.js'
import { type ClientCount, countByAddress } from '../../../../system/sockets/client-name.js'

/** A blocked kid does not answer, and then its clients are not known. */
const reportTimeoutMs = 500
const maxListedClients = 3

export interface SlotHolders {
  /** The addresses with the most connections first. Never empty. */
  readonly clients: readonly ClientCount[]
  /** How many connections held a slot, including those whose client is not known. */
  readonly heldCount: number
}

/** Undefined if no client is known. Never rejects. */
export async function findSlotHolders(server: ServerView): Promise<SlotHolders | undefined> {
  // The caller may be handling an event of the core, and a request is another one.
  await undefined
  const state = server.parent?.state
  if (state?.phase !== 'running') return undefined
  const kids = [...state.kids.values()]
  const heldCount = kids.reduce((sum, { held }) => sum + held, 0)
  const reports = await Promise.all(
    kids
      .filter(({ held }) => held > 0)
      .map(({ number }) => server.requestConnectionReport(number, reportTimeoutMs)),
  )
  const names = reports.flatMap((report) => report?.clients.map(({ text }) => text) ?? [])
  const clients = countByAddress(names).slice(0, maxListedClients)
  // The kids answer a moment later, and may have accepted more by then.
  return clients.length === 0
    ? undefined
    : { clients, heldCount: Math.max(heldCount, names.length) }
}
