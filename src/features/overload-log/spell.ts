/** Overload as people are told of it. One that is short and alone is no news, and several in a row are one spell. Pure. */

/** An overload that lasts for so many milliseconds is told. */
const lasting = 1_000
/** One that comes back within so many milliseconds is told, too. After so many without any, the spell is over. */
const quiet = 10_000

export interface Spell {
  /** When connections began to wait, and when they were last seen to. In milliseconds. */
  readonly since: number
  readonly last: number
  readonly isTold: boolean
}

/** What is known of overload at one moment. */
interface OverloadSeen {
  /** The overload that the core reports: when it began, and when connections were last seen to wait. Undefined if there is none. */
  readonly reported: { readonly since: number; readonly last: number } | undefined
  /** Whether clients were turned away since the spell began, or are giving up. They have noticed, however short it was. */
  readonly sheds: boolean
}

/** The spell after a look, in place of the one before. Undefined if there is none, or if it is over. */
export function spellAfter(
  spell: Spell | undefined,
  { reported, sheds }: OverloadSeen,
  now: number,
): Spell | undefined {
  const before = spell ?? (reported && { ...reported, isTold: false })
  // If nobody has looked for long, the next look begins a new spell.
  if (before === undefined || (reported?.since ?? now) - before.last >= quiet) return undefined
  const { since, last } = reported ?? before
  const isBack = since > before.last
  const isTold = before.isTold || sheds || isBack || last - since >= lasting
  return { since: before.since, last: Math.max(before.last, last), isTold }
}
