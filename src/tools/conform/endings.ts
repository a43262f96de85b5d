/** The cases in which a kid must exit: on `leave`, on EOF from its parent, or on a signal. */

import { formatCommand } from '../../protocol/commands.js'
import { environmentNames } from '../../protocol/limits.js'
import { type Case, inHand, oneSlot } from './case.js'
import { Failure, howItEnded } from './driven-kid.js'
import type { Trial } from './trial.js'

/** How long a real parent waits after SIGQUIT before it sends SIGKILL. */
const quitTimeout = 1_000

/** Waits for the kid to exit, and checks that its exit code is 0. */
async function leaves(trial: Trial): Promise<void> {
  const end = await trial.untilGone()
  if (end.code !== 0) {
    throw new Failure(`expected it to exit with code 0, but it ${howItEnded(end)}`)
  }
}

export const endings: readonly Case[] = [
  {
    title: 'leave',
    ends: true,
    async run(trial) {
      trial.closeListeners()
      await trial.kid.send(trial.kid.leaveLine())
      await leaves(trial)
      await trial.untilRefused('after its exit, including in its child processes')
      return undefined
    },
  },
  {
    title: 'leave with an open connection',
    ends: true,
    async run(trial) {
      const order = await inHand(trial)
      trial.closeListeners()
      await trial.kid.send(trial.kid.leaveLine())
      await trial.finish(order)
      await leaves(trial)
      return undefined
    },
  },
  {
    title: 'leave closes the listeners first',
    skip: oneSlot,
    ends: true,
    async run(trial) {
      const order = await inHand(trial)
      trial.closeListeners()
      await trial.kid.send(trial.kid.leaveLine())
      await trial.untilRefused('before its open connections are finished')
      await trial.finish(order)
      await leaves(trial)
      return undefined
    },
  },
  {
    title: 'leave immediately after an order',
    ends: true,
    async run(trial) {
      await trial.connect()
      const tell = (line: string) => trial.kid.send(line + trial.kid.leaveLine())
      const order = await trial.order({ least: 0 }, tell)
      trial.closeListeners()
      if (order.clients.length > 0) await trial.finish(order)
      await leaves(trial)
      return undefined
    },
  },
  {
    title: 'unpark while it is leaving',
    ends: true,
    async run(trial) {
      const order = await inHand(trial)
      const parks = await trial.parks()
      trial.closeListeners()
      // A real parent sends `unpark` only to a kid whose connections are all parked; other kids
      // treat it as an unknown command. Send both commands in one write, because a kid without
      // connections may exit right after `leave`.
      await trial.kid.send(trial.kid.leaveLine() + formatCommand({ type: 'unpark' }))
      if (!parks) await trial.finish(order)
      await leaves(trial)
      return parks ? undefined : 'it does not park connections'
    },
  },
  {
    title: 'leave before it is up',
    start: 'unready',
    ends: true,
    async run(trial) {
      await trial.kid.send(trial.kid.leaveLine())
      await trial.untilGone(trial.limits.ready + trial.limits.done)
      return undefined
    },
  },
  {
    title: 'end of file',
    ends: true,
    async run(trial) {
      trial.kid.endCommands()
      await trial.untilGone()
      return undefined
    },
  },
  {
    title: 'end of file with an open connection',
    ends: true,
    async run(trial) {
      const order = await inHand(trial)
      trial.kid.endCommands()
      await trial.finish(order)
      await trial.untilGone()
      return undefined
    },
  },
  {
    title: 'SIGTERM with an open connection',
    ends: true,
    async run(trial) {
      const order = await inHand(trial)
      trial.kid.signal('SIGTERM')
      await trial.finish(order)
      await trial.untilGone()
      return undefined
    },
  },
  {
    title: 'SIGQUIT with an open connection',
    ends: true,
    async run(trial) {
      await inHand(trial)
      trial.kid.signal('SIGQUIT')
      const look = () => trial.kid.end
      await trial.kid.until(look, Math.max(quitTimeout, trial.limits.accept), 'the kid to exit')
      return undefined
    },
  },
  {
    title: 'another protocol version is rejected',
    start: 'other version',
    ends: true,
    async run(trial) {
      const { kid, limits } = trial
      const look = () => (kid.end !== undefined || kid.slots > 0 ? true : undefined)
      await kid.until(look, limits.ready, 'it to exit')
      if (kid.slots === 0) return undefined
      throw new Failure(
        `expected it to exit when ${environmentNames.protocol} is not 1, but it sent "idle ${kid.slots}"`,
      )
    },
  },
]
