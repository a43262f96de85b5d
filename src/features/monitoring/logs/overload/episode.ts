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
  readonly beganAt: number
  readonly lastSeenAt: number
  readonly isLogged: boolean
}

/** The overload state at one moment. */
interface OverloadSample {
  /**
   * The core's current overload: when it began, and when connections were last seen waiting.
   * Undefined if there is none.
   */
  readonly currentOverload: { readonly beganAt: number; readonly lastSeenAt: number } | undefined
  /**
   * Whether clients were shed during the episode or are giving up. Then it is logged, however short
   * it was.
   */
  readonly isLosingClients: boolean
}

/** Advances the episode by one sample. Returns undefined if there is none, or if it is over. */
export function advanceEpisode(
  episode: OverloadEpisode | undefined,
  { currentOverload, isLosingClients }: OverloadSample,
  now: number,
  timeScale = 1,
): OverloadEpisode | undefined {
  const previousEpisode = episode ?? (currentOverload && { ...currentOverload, isLogged: false })
  // After a long gap between samples, end this episode. The next sample starts a new one.
  if (
    previousEpisode === undefined ||
    (currentOverload?.beganAt ?? now) - previousEpisode.lastSeenAt >= episodeGapMs
  )
    return undefined
  const { beganAt, lastSeenAt } = currentOverload ?? previousEpisode
  const hasRecurred = beganAt > previousEpisode.lastSeenAt
  const isLogged =
    previousEpisode.isLogged ||
    isLosingClients ||
    hasRecurred ||
    lastSeenAt - beganAt >= minLoggedDurationMs * timeScale
  return {
    beganAt: previousEpisode.beganAt,
    lastSeenAt: Math.max(previousEpisode.lastSeenAt, lastSeenAt),
    isLogged,
  }
}
