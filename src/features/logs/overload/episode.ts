/**
 * Groups overloads into episodes for the log. A single short overload is not logged, and several in
 * a row form one episode. Pure.
 */

/** An overload that lasts this long is logged. */
const minLoggedDurationMs = 1_000
/**
 * An overload that recurs within this time is logged too. After this long without one, the episode
 * is over.
 */
const episodeGapMs = 10_000

export interface OverloadEpisode {
  /** When connections began to wait, and when they were last seen waiting, in milliseconds. */
  readonly since: number
  readonly last: number
  readonly isLogged: boolean
}

/** The overload state at one moment. */
interface OverloadSample {
  /**
   * The core's current overload: when it began, and when connections were last seen waiting.
   * Undefined if there is none.
   */
  readonly reported: { readonly since: number; readonly last: number } | undefined
  /**
   * Whether clients were shed during the episode or are giving up. Then it is logged, however short
   * it was.
   */
  readonly sheds: boolean
}

/** Advances the episode by one sample. Returns undefined if there is none, or if it is over. */
export function advanceEpisode(
  episode: OverloadEpisode | undefined,
  { reported, sheds }: OverloadSample,
  now: number,
  timeScale = 1,
): OverloadEpisode | undefined {
  const previousEpisode = episode ?? (reported && { ...reported, isLogged: false })
  // After a long gap between samples, end this episode. The next sample starts a new one.
  if (
    previousEpisode === undefined ||
    (reported?.since ?? now) - previousEpisode.last >= episodeGapMs
  )
    return undefined
  const { since, last } = reported ?? previousEpisode
  const hasRecurred = since > previousEpisode.last
  const isLogged =
    previousEpisode.isLogged ||
    sheds ||
    hasRecurred ||
    last - since >= minLoggedDurationMs * timeScale
  return { since: previousEpisode.since, last: Math.max(previousEpisode.last, last), isLogged }
}
