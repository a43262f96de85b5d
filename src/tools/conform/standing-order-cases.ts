/**
 * The cases for standing orders, which reserve the next free slots of a busy kid. Skipped for kids
 * that do not support them.
 */

import { acceptSilentClient, type ConformanceCase } from './case.js'
import type { AnsweredOrder, Harness } from './harness.js'

/** The cases must fill every slot, so they are skipped for kids with more slots than this. */
const maxSlotsToFill = 64

const skipWithoutStandingOrders = ({ kid }: Harness) => {
  if (!kid.supportsStandingOrders) return 'it did not send "idle SLOTS next"'
  return kid.slots > maxSlotsToFill ? `it has more than ${maxSlotsToFill} slots to fill` : undefined
}

/**
 * Fills all slots of the kid, sends it a standing order for `count` connections, and then ends its
 * connections. Accepting before a slot is free is a protocol violation. `waiting` is the number of
 * connections in the backlog, and the text from `after` is sent in the same write as the order.
 * Returns undefined if the kid parks its connections and so never fills up.
 */
async function sendStandingOrder(
  harness: Harness,
  { waiting = 0, count = 1, after = (): string => '' } = {},
): Promise<AnsweredOrder | undefined> {
  const heldClients = [await acceptSilentClient(harness)]
  const finishOpenClients = async () => {
    for (const heldClient of heldClients) await harness.completeRequests(heldClient)
  }
  if (await harness.parksConnections()) {
    await finishOpenClients()
    return undefined
  }
  while (!harness.kid.isBusy) heldClients.push(await acceptSilentClient(harness))
  for (let i = 0; i < waiting; i++) await harness.connect()
  return harness.sendOrder({ standing: true, count }, async (line) => {
    await harness.kid.send(line + after())
    await finishOpenClients()
  })
}

const slotsNeverFilledRemark = 'it parks its connections, so it is never full'

export const standingOrderCases: readonly ConformanceCase[] = [
  {
    title: 'a standing order waits for a free slot',
    skipReason: skipWithoutStandingOrders,
    async run(harness) {
      const emptyQueueOrder = await sendStandingOrder(harness)
      if (emptyQueueOrder === undefined) return slotsNeverFilledRemark
      const order = await sendStandingOrder(harness, { waiting: 1 })
      if (order !== undefined) await harness.completeRequests(order)
      if (order === undefined || harness.kid.slots > 1) return undefined
      // An order for two stays in effect: the second connection is accepted when the first has
      // ended.
      const orderForTwo = await sendStandingOrder(harness, { waiting: 2, count: 2 })
      if (orderForTwo !== undefined)
        await harness.completeRequests(harness.withNextClient(orderForTwo))
    },
  },
  {
    title: 'a standing order is answered before the end',
    skipReason: skipWithoutStandingOrders,
    endsKid: true,
    async run(harness) {
      const order = await sendStandingOrder(harness, { after: () => harness.kid.recordLeaveLine() })
      harness.closeListeners()
      if (order === undefined) await harness.kid.send(harness.kid.recordLeaveLine())
      await harness.waitForExit()
      return order === undefined ? slotsNeverFilledRemark : undefined
    },
  },
]
