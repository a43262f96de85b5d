/** The type of a case, and what several cases need. */

import type { Answered, Trial } from './trial.js'

/** One case. */
export interface Case {
  readonly title: string
  /** Throws Failure if the kid fails. May return a remark, printed beside the title. */
  run(trial: Trial): Promise<string | undefined>
  /** Why the case does not apply to this kid; undefined if it does. */
  skip?(trial: Trial): string | undefined
  /** How the kid starts: `unready` does not wait until it is up, `other version` names another version of the protocol. */
  readonly start?: 'unready' | 'other version'
  /** The kid is gone at the end: it has left by itself, or has failed. */
  readonly ends?: true
}

/** Skips a case that only a kid with several slots can meet. */
export const oneSlot = ({ kid }: Trial) =>
  kid.slots === 1 ? 'it has only one slot, so this case does not apply' : undefined

/** Gives the kid a connection whose client has not sent anything yet. */
export async function inHand(trial: Trial): Promise<Answered> {
  await trial.connect()
  return trial.order()
}
