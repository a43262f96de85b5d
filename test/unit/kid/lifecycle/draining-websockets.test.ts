/** When a drain closes a WebSocket, how it does so, and what it reports. */

import { test } from 'tap'
import { DrainingWebSockets } from '../../../../src/kid/lifecycle/draining-websockets.js'

/** `stallMs` is undefined if all output has been sent. */
function createWebSocket(stallMs?: number, hasBufferedOutput = stallMs !== undefined) {
  const webSocket = {
    outputStallMs: stallMs,
    hasBufferedOutput,
    isDestroyed: false,
    endLingering: undefined as (() => void) | undefined,
    destroy: () => Object.assign(webSocket, { isDestroyed: true, hasBufferedOutput: false }),
    destroyAndLinger: (onClosed: () => void) => {
      webSocket.destroy().endLingering = onClosed
    },
  }
  return webSocket
}

function createDrain(webSockets: object[], { isBlockingClients = false } = {}) {
  return new DrainingWebSockets(
    { webSockets, busyRelays: new Set() } as never,
    () => isBlockingClients,
  )
}

const never = Number.POSITIVE_INFINITY

for (const [title, webSocket, isStop, flushDeadline, isClosable] of [
  ['an idle one is closed', createWebSocket(), false, never, true],
  ["the kernel's output is no reason to stay", createWebSocket(0, false), false, never, true],
  ['buffered output keeps it open', createWebSocket(4_999), true, never, false],
  ['a reload waits for a stalled client', createWebSocket(60_000), false, never, false],
  ['a stop gives up on a stalled client', createWebSocket(5_000), true, never, true],
  ['no output keeps it open after the deadline', createWebSocket(0), false, 0, true],
] as const)
  test(`DrainingWebSockets: ${title}`, async (t) => {
    const closables = createDrain([webSocket]).listClosables(flushDeadline, isStop)
    t.equal(closables.length === 1, isClosable)
  })

test('DrainingWebSockets: each reading client must catch up, but only once', async (t) => {
  const [first, second] = [createWebSocket(0), createWebSocket(0)]
  const drain = createDrain([first, second, createWebSocket(5_000)])
  t.notOk(drain.haveCaughtUp())
  first.outputStallMs = undefined
  t.notOk(drain.haveCaughtUp())
  first.outputStallMs = 0
  second.outputStallMs = undefined
  t.ok(drain.haveCaughtUp())
})

test('DrainingWebSockets: a closed one lingers, unless new clients wait', async (t) => {
  for (const isBlockingClients of [false, true]) {
    const webSocket = createWebSocket()
    const drain = createDrain([webSocket], { isBlockingClients })
    const [closable] = drain.listClosables(never, false)
    t.equal(drain.listClosables(never, false)[0], closable, 'StreamCloser can recognize it')
    closable?.destroy()
    t.strictSame([webSocket.isDestroyed, drain.lingeringCount], [true, isBlockingClients ? 0 : 1])
    webSocket.endLingering?.()
    t.equal(drain.lingeringCount, 0)
  }
})

test('DrainingWebSockets: reports the output that a close or the exit cuts', async (t) => {
  const drain = createDrain([createWebSocket(0), createWebSocket(), createWebSocket(0)])
  for (const closable of drain.listClosables(0, false).slice(0, 2)) closable.destroy()
  t.match(drain.describeCutOutput(), [{ description: "2 WebSockets' output", count: 2 }])
})

test("DrainingWebSockets: while new clients wait, the kernel's output counts too", async (t) => {
  const [reading, stalled] = [createWebSocket(0, false), createWebSocket(5_000, false)]
  const drain = createDrain([reading, stalled], { isBlockingClients: true })
  for (const closable of drain.listClosables(never, true)) closable.destroy()
  t.strictSame([reading.isDestroyed, stalled.isDestroyed], [false, true])
  reading.outputStallMs = stalled.outputStallMs = undefined
  t.equal(drain.listClosables(never, true).length, 2)
  t.match(drain.describeCutOutput(), [{ count: 1 }])
})
