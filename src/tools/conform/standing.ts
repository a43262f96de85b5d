/**
 * The cases for standing orders, which reserve the next free slots of a busy kid. Skipped for kids
 * that do not support them.
 */

import { type Case, inHand } from './case.js'
import type { Answered, Trial } from './trial.js'

/** The cases must fill every slot, so they are skipped for kids with more slots than this. */
const mostSlots = 64

const takesNone = ({ kid }: Trial) => {
  if (!kid.takesStanding) return 'it did not send "idle SLOTS next"'
  return kid.slots > mostSlots ? `it has more than ${mostSlots} slots to fill` : undefined
}

/**
 * Fills all slots of the kid, sends it a standing order for `count` connections, and then ends its
 * connections. Accepting before a slot is free is a protocol violation. `waiting` is the number of
 * connections in the backlog, and the text from `after` is sent in the same write as the order.
 * Returns undefined if the kid parks its connections and so never fills up.
 */
async function orderAhead(
  trial: Trial,
  { waiting = 0, count = 1, after = (): string => '' } = {},
): Promise<Answered | undefined> {
  const held = [await inHand(trial)]
  const parks = await trial.parks()
  while (!parks && !trial.kid.isBusy) held.push(await inHand(trial))
  if (!parks) for (let i = 0; i < waiting; i++) await trial.connect()
  const finish = async () => {
    for (const each of held) await trial.finish(each)
  }
  if (!parks) {
    return trial.order({ standing: true, count }, async (line) => {
      await trial.kid.send(line + after())
      await finish()
    })
  }
  await finish()
  return undefined
}

const neverFull = 'it parks its connections, so it is never full'

export const standing: readonly Case[] = [
  {
    title: 'a standing order waits for a free slot',
    skip: takesNone,
    async run(trial) {
      const empty = await orderAhead(trial)
      if (empty === undefined) return neverFull
      const order = await orderAhead(trial, { waiting: 1 })
      if (order !== undefined) await trial.finish(order)
      if (order === undefined || trial.kid.slots > 1) return undefined
      // An order for two stays in effect: the second connection is accepted when the first has
      // ended.
      const lasting = await orderAhead(trial, { waiting: 2, count: 2 })
      if (lasting !== undefined) await trial.finish(trial.alsoFor(lasting))
      return undefined
    },
  },
  {
    title: 'a standing order is answered before the end',
    skip: takesNone,
    ends: true,
    async run(trial) {
      const order = await orderAhead(trial, { after: () => trial.kid.leaveLine() })
      trial.closeListeners()
      if (order === undefined) await trial.kid.send(trial.kid.leaveLine())
      await trial.untilGone()
      return order === undefined ? neverFull : undefined
    },
  },
]
