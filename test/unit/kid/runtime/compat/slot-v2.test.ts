/** A connection's slot and socket owner, between a kid and an app of different releases. */

import { test } from 'tap'
import { adaptSocketOwner } from '../../../../../src/compat/socket-owner.js'
import { SocketConnection } from '../../../../../src/features/serving/sockets/socket-connection.js'
import { closeReason } from '../../../../../src/kid/runtime/close-reason.js'
import { SlotV2Adapter } from '../../../../../src/kid/runtime/compat/older-app.js'
import { resolveSlot } from '../../../../../src/kid/runtime/compat/older-kid.js'
import { type SlotV2, slotV2Key } from '../../../../../src/kid/runtime/compat/slot-v2.js'
import { type Slot, Work } from '../../../../../src/kid/runtime/contract.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { createFakeSlot, type SlotMembers } from '../fake-slot.js'
import { repeat, TestKid } from '../loop/test-kid.js'

function underKidWith(slot: Partial<SlotV2> | undefined, signal = new AbortController().signal) {
  return resolveSlot({ signal, [slotV2Key]: slot } as never)
}

/** Passes a slot through both adapters. */
const roundTrip = (slot: Slot) => underKidWith(new SlotV2Adapter(slot))

test('slot v2 adapters: each method call reaches the slot after a round trip through both', async (t) => {
  const work = new Work(
    () => {},
    () => true,
  )
  const listener = () => {}
  const calls: unknown[] = []
  const record =
    <T>(name: string, result: T) =>
    (...args: unknown[]) => {
      calls.push([name, ...args])
      return result
    }
  const slotCalls = [
    ['acquire', undefined, work],
    ['release', undefined, work],
    ['clientGone', undefined],
    ['markCut', undefined],
    ['checkClient', undefined, work, 5],
    ['countAbandoned', undefined, work],
    ['clientClosed', true, work],
    ['measureWaitMs', 40, 5],
  ] as const
  for (const [name, result, ...args] of slotCalls) {
    const slot = roundTrip(createFakeSlot({ [name]: record(name, result) }))
    t.equal(Reflect.apply(slot[name], slot, args), result, name)
    t.strictSame(calls.splice(0), [[name, ...args]])
  }
  for (const name of ['onUnpark', 'onExcess', 'onDrainPoll'] as const) {
    roundTrip(createFakeSlot({ parking: { [name]: record(name, undefined) } })).parking[name](
      listener,
    )
    t.strictSame(calls.splice(0), [[name, listener]])
  }
})

test("slot v2 adapters: a connection's properties survive a round trip through both", async (t) => {
  const facts = ({ isDetached, isAdopted, isGoneSignalUsed, peerKind, parking }: Slot) => [
    isDetached,
    isAdopted,
    isGoneSignalUsed,
    peerKind,
    parking.maxKids,
  ]
  const table: SlotMembers[] = [
    {},
    { isDetached: true, peerKind: 'local' },
    { isAdopted: true, peerKind: 'proxyProtocol' },
    { isGoneSignalUsed: true, parking: { maxKids: 4 } },
  ]
  for (const slot of table.map(createFakeSlot)) t.strictSame(facts(roundTrip(slot)), facts(slot))
  for (const name of ['isStopping', 'isNearParkedLimit', 'isOverfull']) {
    const slot = roundTrip(createFakeSlot({ parking: { [name]: true } }))
    t.equal(closeReason(slot), 'parkedLimit', name)
  }
})

test('slot v2 adapters: `rebalance` closes eight connections, however often its flag is read', async (t) => {
  const kid = new TestKid()
  const slot = roundTrip(kid.park().slot)
  kid.send('rebalance')
  const closes = repeat(20, () => {
    const isRebalancing = repeat(2, () => slot.parking.isRebalancing).every(Boolean)
    if (isRebalancing) slot.parking.onRebalanced()
    return isRebalancing
  })
  t.equal(closes.filter(Boolean).length, 8)
})

test('older preforkd/http: an abandoned request keeps its slot for 0.5 s, or 30 s if it is tracked', async (t) => {
  for (const [member, heldMs] of [
    ['isAtWork', 500],
    ['worksOn', 30_000],
  ] as const) {
    const kid = new TestKid()
    const { handle, slot, events } = kid.accept()
    Reflect.get(handle, slotV2Key)[member] = () => true
    t.equal(slot.activity?.isSequential, member === 'isAtWork')
    events.closed()
    t.strictSame([kid.takeAfter(heldMs - 1, 'done'), kid.takeAfter(1)], ['', 'done 1 1'], member)
  }
})

test('older kid: its poll finds an abandoned request finished after the 0.5 s grace period', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  for (const isSequential of [true, false]) {
    const olderSlot: Partial<SlotV2> = {}
    underKidWith(olderSlot).activity = {
      isSequential,
      isAppWorking: (isGraceOver) => !isGraceOver,
      onLeak: () => {},
      responseKind: () => 'events',
    }
    t.equal(olderSlot.isAtWork, isSequential ? olderSlot.worksOn : undefined)
    t.equal(olderSlot.responseKind?.(), 'events')
    const answers = [1_000, 499, 1].map((ms) => {
      clock.advance(ms)
      return olderSlot.worksOn?.()
    })
    t.strictSame(answers, [true, true, false])
  }
})

test('older kid: without a usable slot, requests start at once and a drain is polled', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const drain = new AbortController()
  const counts = { begun: 0, polls: 0 }
  const onPoll = () => counts.polls++
  for (const slot of repeat(2, () => underKidWith(undefined, drain.signal))) {
    slot.acquire({ begin: () => counts.begun++ } as never)
    slot.parking.onDrainPoll(onPoll)
    t.strictSame([closeReason(slot), slot.peerKind], [undefined, 'remote'])
  }
  clock.advance(1_000)
  drain.abort()
  clock.advance(300)
  t.strictSame(counts, { begun: 2, polls: 3 })
})

test('socket owner adapter: calls between old and new releases reach the renamed method', async (t) => {
  const calls: unknown[] = []
  const record = (value: unknown) => calls.push(value)
  const owner = adaptSocketOwner({ hear: record, failed: record, continuesIn: record } as never)
  const error = new Error('reset')
  owner.onSocketChange('ended')
  owner.failed(error)
  owner.continuesIn?.('socket')
  SocketConnection.prototype.hear.call({ onSocketChange: record }, 'closed')
  t.strictSame(calls, ['ended', error, 'socket', 'closed'])
  t.equal(adaptSocketOwner(owner), owner)
})
