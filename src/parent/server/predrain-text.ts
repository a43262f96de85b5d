/** Describes the wait of one copy, in the log, the commands and the status page. Pure. */

export interface PredrainStatus {
  /** The copy, or the one of its cluster workers that `awaits` is about. */
  readonly kid: number
  /** How long the wait may still last. */
  readonly leftMs: number
  /** Undefined in a short wait, and for untrusted clients. */
  readonly awaits?: string | undefined
}

export function describePredrain(status: PredrainStatus): string {
  const { kid, leftMs, awaits = 'its earlier connections and work' } = status
  return `kid ${kid} waits for ${awaits}; the app keeps serving, and drains in at most ${Math.ceil(leftMs / 1_000)} s (leaveTimeout)`
}
