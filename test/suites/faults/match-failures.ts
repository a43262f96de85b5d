/**
 * Matches each failed client to a kid death in the log that explains it. This is stricter than
 * comparing totals.
 */

/** A client that got no response. Times are `Date.now()` timestamps. */
export interface ClientFailure {
  readonly id: number
  readonly begun: number
  readonly ended: number
  readonly how: string
  /** The kid whose handler recorded the client in the ledger, if any. */
  readonly pid: number | undefined
}

/**
 * A kid death from the log. `lost` counts the connections that the kid had certainly or possibly
 * accepted.
 */
export interface KidDeath {
  readonly at: number
  readonly pid: number
  readonly lost: number
}

/**
 * How long after a client's failure the death may be logged, because the parent may be stopped for
 * a while.
 */
const graceMs = 5_000

/**
 * Returns the failures that no death explains. A death explains at most `lost` clients, and only
 * those that were connected at the time.
 */
export function unexplainedFailures(
  failures: readonly ClientFailure[],
  deaths: readonly KidDeath[],
): ClientFailure[] {
  const remainingDeaths = deaths.map((death) => ({ ...death })).sort((a, b) => a.at - b.at)
  const explainFailure = (failure: ClientFailure, pid: number | undefined) => {
    const death = remainingDeaths.find(
      (each) =>
        each.lost > 0 &&
        (pid === undefined || each.pid === pid) &&
        each.at >= failure.begun &&
        each.at <= failure.ended + graceMs,
    )
    if (death !== undefined) death.lost--
    return death !== undefined
  }
  // Match clients with a known kid first. The others take the remaining deaths, in the order in
  // which they ended.
  const failuresWithPid = failures.filter(({ pid }) => pid !== undefined)
  const failuresWithoutPid = failures.filter(({ pid }) => pid === undefined)
  return [
    ...failuresWithPid.filter((each) => !explainFailure(each, each.pid)),
    ...failuresWithoutPid
      .sort((a, b) => a.ended - b.ended)
      .filter((each) => !explainFailure(each, undefined)),
  ]
}
