/**
 * Groups overloads into episodes for the log. A single short overload is not logged, and several in
 * a row form one episode. Pure.
 */

/** An overload that lasts this long is logged. */
const lasting = 1_000
/**
 * An overload that recurs within this time is logged too. After this long without one, the episode
 * is over.
 */
const quiet = 10_000

export interface Spell {
  /** When connections began to wait, and when they were last seen waiting, in milliseconds. */
  readonly since: number
  readonly last: number
  readonly isTold: boolean
}

/** The overload state at one moment. */
interface OverloadSeen {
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
export function spellAfter(
  spell: Spell | undefined,
  { reported, sheds }: OverloadSeen,
  now: number,
): Spell | undefined {
  const before = spell ?? (reported && { ...reported, isTold: false })
  // After a long gap between samples, end this episode. The next sample starts a new one.
  if (before === undefined || (reported?.since ?? now) - before.last >= quiet) return undefined
  const { since, last } = reported ?? before
  const isBack = since > before.last
  const isTold = before.isTold || sheds || isBack || last - since >= lasting
  return { since: before.since, last: Math.max(before.last, last), isTold }
}
