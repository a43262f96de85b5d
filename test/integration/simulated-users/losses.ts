/**
 * Assigns a reason to each lost request, and checks that the server's counters match what the
 * clients saw.
 */

import type { StatusCounters } from 'preforkd'
import { findDuplicates, type Ledger } from '../../support/clients/ledger.js'
import { failedChecks } from '../../support/harness/final-checks.js'
import type { History } from './history.js'
import type { RequestEntry, UserRequest } from './requests.js'

const kidDied = 'its kid had died'
const diedBeforeAccept = 'a kid died before its app knew of the connection'

/** Explains the losses. A kid's death may lose requests, but a reload must not. */
export function explainLosses(history: History, ledger: Ledger<UserRequest>): void {
  const { pool, deaths, journal } = history
  const explained = (reason: string, matches: (entry: RequestEntry) => boolean) =>
    ledger.explain(reason, (entry) => entry.data.pool === pool.name && matches(entry))
  explained(kidDied, (entry) => {
    const { endedAt = 0 } = entry
    return (history.kidDeathTime(entry) ?? Number.POSITIVE_INFINITY) <= endedAt
  })
  const nearDeath = ({ sentAt, endedAt = 0 }: RequestEntry) =>
    [...deaths.values()].some((at) => at >= sentAt && at <= endedAt)
  explained(
    diedBeforeAccept,
    (entry) => history.findAccept(entry) === undefined && nearDeath(entry),
  )
  // HTTP requires the client to retry such a request.
  explained(
    'the answer before it was the last of its connection',
    ({ data }) =>
      data.pipelined &&
      !journal.served.has(data.id) &&
      history.othersOnConnection(data).some((other) => other.wasLast),
  )
  explained(
    'a WebSocket ended with a goodbye before its message was received',
    ({ how, data }) => how === 'goodbye' && !journal.served.has(data.id),
  )
}

/**
 * Returns a message for each counter that does not add up. `connections` is how many the clients
 * opened.
 */
export function checkTotals(
  { journal, visits }: History,
  counters: StatusCounters,
  connections: number,
): string[] {
  const { accepted, cut, lost, unanswered, shed, abandoned, kills } = counters
  const killed = Object.keys(kills)
  const duplicates = findDuplicates([...journal.kids.values()].flatMap(({ begun }) => begun))
  const deadKidVisits = visits.filter(
    ({ reason }) => reason === kidDied || reason === diedBeforeAccept,
  )
  const lostByUsers = new Set(deadKidVisits.map(({ data }) => data.port)).size
  return failedChecks([
    [cut + shed + abandoned === 0, `it has cut ${cut}, shed ${shed} and abandoned ${abandoned}`],
    [killed.length === 0, `it has killed kids: ${killed}`],
    [
      accepted <= connections && connections <= accepted + unanswered,
      `of ${connections} connections it has accepted ${accepted}, and ${unanswered} are unknown`,
    ],
    [
      lostByUsers <= lost + unanswered,
      `users have lost ${lostByUsers} connections by deaths, and it has counted ${lost + unanswered}`,
    ],
    [duplicates.length === 0, `requests were begun twice: ${duplicates}`],
  ])
}
