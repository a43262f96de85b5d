/** The kid's runtime calls one client's code with nothing of another's context or descriptor. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { type Test, test } from 'tap'
import { runInFreshContext } from '../../../../../src/kid/runtime/handler/fresh-context.js'
import { DetachedConnections } from '../../../../../src/kid/runtime/loop/detached.js'
import { repeat, TestKid } from './test-kid.js'

/** `visit` stands for a client's callback: it records the user that it finds, and logs in. */
function trackUsers(t: Test) {
  const users = new AsyncLocalStorage<string>()
  t.teardown(() => users.disable())
  const seen: (string | undefined)[] = []
  const visit = () => {
    seen.push(users.getStore())
    users.enterWith('visitor')
    return ''
  }
  return { users, seen, visit }
}

function detachTwo(kid: TestKid, visit: () => string): DetachedConnections {
  const ignore = () => {}
  const detached = new DetachedConnections(kid.io, ignore, 2, ignore, ignore)
  repeat(2, () => detached.add(kid.accept(), { status: visit, terminate: visit }))
  return detached
}

/** Each calls `visit` twice. */
const callers: Record<string, (kid: TestKid, visit: () => string) => void> = {
  'an accepted connection': (kid, visit) => {
    kid.onStart = visit
    kid.connect(2)
    kid.order('accept', 2)
  },
  'an adopted connection': (kid, visit) => {
    const { listener } = kid.park().handle
    kid.onStart = visit
    repeat(2, () => kid.connections.adopt(kid.io.connect(0), listener, () => {}))
  },
  'queued work': (kid, visit) => {
    const parked = repeat(2, () => kid.park())
    const holders = repeat(2, () => kid.accept())
    for (const connection of parked) connection.request('waits', { begin: visit })
    for (const holder of holders) holder.destroy()
    kid.io.endPoll()
  },
  'the poll of a connection': (kid, visit) => {
    repeat(2, () => Object.assign(kid.accept(), { onTick: visit }))
    kid.io.advance(2_000)
  },
  'the trimming of parked connections': (kid, visit) => {
    kid.connections.parking.onExcess(visit)
    repeat(4, () => kid.park() && kid.io.advance(10))
  },
  'a listener of onPressure': (kid, visit) => {
    repeat(2, () => kid.accept().handle.onPressure(visit))
    for (const listener of kid.parts.pressureListeners) listener()
  },
  'status of a detached connection': (kid, visit) => detachTwo(kid, visit).reportStatuses(0),
  'terminate of a detached connection': (kid, visit) => detachTwo(kid, visit).terminateAll('', 0),
}

for (const [name, call] of Object.entries(callers)) {
  test(`async context: ${name} gets a fresh one, and the caller keeps its own`, async (t) => {
    const { users, seen, visit } = trackUsers(t)
    users.run('caller', () => {
      call(new TestKid({ slots: 2, maxParked: 2 }), visit)
      visit()
    })
    t.strictSame(seen, [undefined, undefined, 'caller'])
  })
}

test('async context: a request that starts at once keeps its own, also after a poll of the backlog', async (t) => {
  const { users, seen, visit } = trackUsers(t)
  for (const isSlotOwedToBacklog of [false, true]) {
    const kid = new TestKid()
    const connection = kid.park()
    Object.assign(kid.loop.scheduler, { isSlotOwedToBacklog })
    users.run('own', () => connection.request('first', { begin: visit }))
  }
  t.strictSame(seen, ['own', 'own'])
})

test('runInFreshContext: hides the contexts of cls-hooked, and restores them after an error', async (t) => {
  const contexts = ['outer', 'inner']
  const namespace = {
    _set: contexts,
    get active() {
      return contexts.at(-1)
    },
    enter: (context: string) => contexts.push(context),
    exit: (context: string) => t.equal(contexts.pop(), context),
  }
  Object.assign(process, { namespaces: { namespace, destroyed: null, foreign: { active: {} } } })
  t.teardown(() => Reflect.deleteProperty(process, 'namespaces'))
  const fail = () => {
    throw new Error(`active: ${namespace.active}`)
  }
  t.throws(() => runInFreshContext(fail), { message: 'active: undefined' })
  t.strictSame(contexts, ['outer', 'inner'])
  const piledUpCount = 1_000
  const maxHiddenCount = 32
  contexts.push(...repeat(piledUpCount - contexts.length, String))
  t.equal(
    runInFreshContext(() => contexts.length),
    piledUpCount - maxHiddenCount,
    'the work is bounded if contexts pile up',
  )
})

test('a connection does not use its descriptor once its socket is destroyed', async (t) => {
  const kid = new TestKid()
  const { fd, socket, slot } = kid.accept()
  Object.assign(socket, { destroyed: true })
  // From now on, the fake world throws for any use of it.
  kid.io.close(fd)
  const [connection] = kid.connections.openConnections
  t.equal(connection?.hasGivenUp, false)
  t.equal(slot.peerKind, 'remote')
  t.equal(slot.measureWaitMs(kid.io.now()), 0)
})
