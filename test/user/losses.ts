/**
 * Assigns a reason to each lost request, and checks that the server's counters match what the
 * clients saw.
 */

import type { StatusCounters } from 'preforkd'
import { type Ledger, twice } from '../clients/ledger.js'
import { broken } from '../harness/at-the-end.js'
import type { History } from './history.js'
import type { Visit, Visited } from './visits.js'

const byDeath = 'its kid had died'
const unseen = 'a kid died before its app knew of the connection'

/** Explains the losses. A kid's death may lose requests, but a reload must not. */
export function explain(history: History, ledger: Ledger<Visit>): void {
  const { pool, deaths, journal } = history
  const explained = (reason: string, isSo: (visited: Visited) => boolean) =>
    ledger.explain(reason, (visited) => visited.told.pool === pool.name && isSo(visited))
  explained(byDeath, (visited) => {
    const { endedAt = 0 } = visited
    return (history.deathOf(visited) ?? Number.POSITIVE_INFINITY) <= endedAt
  })
  const nearDeath = ({ sentAt, endedAt = 0 }: Visited) =>
    [...deaths.values()].some((at) => at >= sentAt && at <= endedAt)
  explained(unseen, (visited) => history.acceptedOf(visited) === undefined && nearDeath(visited))
  // HTTP requires the client to retry such a request.
  explained(
    'the answer before it was the last of its connection',
    ({ told }) =>
      told.pipelined &&
      !journal.served.has(told.id) &&
      history.othersWith(told).some((other) => other.wasLast),
  )
  explained(
    'a WebSocket ended with a goodbye before the word was heard',
    ({ how, told }) => how === 'goodbye' && !journal.served.has(told.id),
  )
}

/**
 * Returns a message for each counter that does not add up. `connections` is how many the clients
 * opened.
 */
export function sums(
  { journal, visits }: History,
  counters: StatusCounters,
  connections: number,
): string[] {
  const { accepted, cut, lost, unanswered, shed, abandoned, kills } = counters
  const killed = Object.keys(kills)
  const again = twice([...journal.kids.values()].flatMap(({ begun }) => begun))
  const dead = visits.filter(({ reason }) => reason === byDeath || reason === unseen)
  const lostByUsers = new Set(dead.map(({ told }) => told.port)).size
  return broken([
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
    [again.length === 0, `requests were begun twice: ${again}`],
  ])
}
