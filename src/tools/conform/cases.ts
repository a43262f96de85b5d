/** The conformance test cases that a kid must pass. */

import { formatCommand } from '../../protocol/commands.js'
import { MAX_SEQ } from '../../protocol/limits.js'
import { type Case, inHand, oneSlot } from './case.js'
import { endings } from './endings.js'
import { standing } from './standing.js'

const pressure = formatCommand({ type: 'pressure' })

/** Maximum number of connections to hold or order at once. A kid may have a thousand slots. */
const several = 4
/**
 * Delay between the fragments of a line, so that the kid gets each one in a separate read. The case
 * is still valid if they arrive together.
 */
const pieceApart = 30

const pause = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds))

const orders: readonly Case[] = [
  {
    title: 'order with a connection waiting',
    async run(trial) {
      await trial.connect()
      // The client sends nothing until the order is answered, so a kid that serves before it
      // answers times out here.
      await trial.finish(await trial.order())
      return undefined
    },
  },
  {
    title: 'order without a connection',
    async run(trial) {
      await trial.order()
      await trial.serve()
      return undefined
    },
  },
  {
    title: 'order for fewer connections than are waiting',
    async run(trial) {
      for (let i = 0; i < several; i++) await trial.connect()
      for (let i = 0; i < several; i++) await trial.finish(await trial.order())
      return undefined
    },
  },
  {
    title: 'order for more connections than are waiting',
    skip: oneSlot,
    async run(trial) {
      await trial.connect()
      const count = Math.min(trial.kid.slots, several)
      await trial.finish(await trial.order({ count }))
      return undefined
    },
  },
  {
    title: 'order for several waiting connections',
    skip: oneSlot,
    async run(trial) {
      const count = Math.min(trial.kid.slots, several)
      for (let i = 0; i < count + 1; i++) await trial.connect()
      for (let served = 0; served < count + 1; ) {
        const order = await trial.order({ count })
        await trial.finish(order)
        served += order.clients.length
      }
      return undefined
    },
  },
  {
    title: 'orders while connections are open',
    skip: oneSlot,
    async run(trial) {
      const held = []
      while (held.length < Math.min(trial.kid.slots, several)) held.push(await inHand(trial))
      for (const order of held.reverse()) await trial.finish(order)
      return undefined
    },
  },
  {
    title: 'order for the second listener',
    async run(trial) {
      await trial.connect(0)
      await trial.connect(1)
      for (const number of [1, 0]) await trial.finish(await trial.order({ number }))
      return undefined
    },
  },
  {
    title: `sequence numbers up to ${MAX_SEQ}`,
    async run(trial) {
      for (const seq of [2 ** 31, 2 ** 32, MAX_SEQ - 1]) await trial.order({ seq })
      await trial.serve({ seq: MAX_SEQ })
      return undefined
    },
  },
]

const reading: readonly Case[] = [
  {
    title: 'a command split across writes',
    async run(trial) {
      await trial.connect()
      // Split the line in the middle of the order's sequence number.
      const seq = 1_234_567
      const order = trial.order({ seq }, async (line) => {
        const half = line.indexOf('4567')
        for (const piece of [line.slice(0, 3), line.slice(3, half), line.slice(half)]) {
          await trial.kid.send(piece)
          await pause(pieceApart)
        }
      })
      await trial.finish(await order)
      return undefined
    },
  },
  {
    title: 'several commands in one write',
    async run(trial) {
      await trial.connect()
      const tell = (line: string) => trial.kid.send(pressure + line + pressure)
      await trial.finish(await trial.order({}, tell))
      return undefined
    },
  },
  {
    title: 'unknown commands',
    async run(trial) {
      trial.kid.mayReport()
      const longest = `later ${'x'.repeat(57)}\n`
      for (const line of [
        'later 1\n',
        'leaves\n',
        'accepts 1 0 1\n',
        longest,
        formatCommand({ type: 'report' }),
      ]) {
        await trial.kid.send(line)
      }
      await trial.serve()
      return undefined
    },
  },
  {
    title: 'ping',
    skip: ({ kid }) => (kid.takesPings ? undefined : 'it did not send "idle SLOTS pings"'),
    async run({ kid, limits }) {
      await kid.ping(limits.accept)
      return undefined
    },
  },
  {
    title: 'pressure',
    async run(trial) {
      await trial.kid.send(pressure)
      const order = await inHand(trial)
      await trial.kid.send(pressure)
      await trial.finish(order)
      await trial.serve()
      return undefined
    },
  },
]

const keeping: readonly Case[] = [
  {
    title: 'room',
    async run(trial) {
      await trial.kid.send(formatCommand({ type: 'room' }))
      const order = await inHand(trial)
      await trial.kid.send(formatCommand({ type: 'room' }))
      await trial.finish(order)
      await trial.serve()
      return undefined
    },
  },
  {
    title: 'a request on a parked connection crosses an order',
    async run(trial) {
      const parked = await inHand(trial)
      if (!(await trial.parks())) {
        await trial.finish(parked)
        return 'it does not park connections'
      }
      await trial.connect()
      const speak = () => {
        for (const client of parked.clients) client.say(trial.limits.send)
      }
      const order = await trial.order({ least: 0 }, async (line) => {
        speak()
        await trial.kid.send(line)
      })
      if (order.clients.length > 0) {
        await Promise.all([trial.finish(order), trial.finish(parked)])
        return undefined
      }
      // The kid had no free slot, so it served the parked connection first. It must still accept
      // the waiting connection afterwards.
      await trial.finish(parked)
      await trial.finish(await trial.order())
      return undefined
    },
  },
]

const accidents: readonly Case[] = [
  {
    title: 'a client that disconnects before it is accepted',
    async run(trial) {
      const client = await trial.connect()
      client.reset()
      // Whether a reset connection can still be accepted depends on the operating system.
      const order = await trial.order({ least: 0 })
      if (order.clients.length > 0) await trial.untilDone(order)
      await trial.serve()
      return undefined
    },
  },
  {
    title: 'a client that disconnects while it is served',
    async run(trial) {
      const order = await inHand(trial)
      for (const client of order.clients) client.reset()
      await trial.untilDone(order)
      await trial.serve()
      return undefined
    },
  },
  {
    title: 'SIGINT, SIGHUP and SIGWINCH are ignored',
    async run(trial) {
      for (const signal of ['SIGINT', 'SIGHUP', 'SIGWINCH'] as const) trial.kid.signal(signal)
      await trial.serve()
      return undefined
    },
  },
  {
    title: 'the listeners are still non-blocking',
    async run(trial) {
      trial.checkListeners()
      return undefined
    },
  },
]

/** All cases, in the order in which they run. Consecutive cases reuse the kid while it is alive. */
export const cases: readonly Case[] = [
  {
    title: 'the first line is idle SLOTS',
    start: 'unready',
    async run(trial) {
      const began = performance.now()
      await trial.ready()
      const { slots } = trial.kid
      const took = (performance.now() - began).toFixed()
      return `${slots} ${slots === 1 ? 'slot' : 'slots'}, after ${took} ms`
    },
  },
  ...orders,
  ...reading,
  ...keeping,
  ...accidents,
  ...standing,
  ...endings,
]
