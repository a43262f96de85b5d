/** How the parent relays messages, events and ticket keys between the kids of a program. */

import { test } from 'tap'
import * as types from '../../../../../../src/features/serving/apps/cluster.js'
import { ClusterRelay } from '../../../../../../src/features/serving/apps/parent/cluster.js'
import { emulatesClusterPrimary } from '../../../../../../src/features/serving/apps/parent/primary.js'
import { TicketKeys } from '../../../../../../src/features/serving/apps/parent/tls-ticket-keys.js'
import type { ServerMessages } from '../../../../../../src/features/serving/messages/in-parent.js'
import type { Frame } from '../../../../../../src/features/serving/messages/ipc/frames.js'
import { parseOptions } from '../../../../../../src/options/parse.js'
import { programOptions, SimulatedServer } from '../simulated-server.js'

const keyOf = (fill: number) => Buffer.alloc(48, fill).toString('base64')
const hashOf = (fill: number) => Buffer.alloc(32, fill).toString('base64')

/** A relay for kids 1 to 3, of which 1 is the primary. */
function createCluster() {
  const server = new SimulatedServer().bringUp(1, 2, 3)
  const channels = new Map<number, unknown>()
  const otherParents = { forward: () => false }
  const messages = { channels, otherParents, onChannelOpened: [] } as unknown as ServerMessages
  const relay = new ClusterRelay(server.view, messages)
  const answerers = new Map<string, (data: unknown) => unknown>()
  const recipients: number[] = []
  const notifications: [primary: number, event: types.ClusterMemberEvent][] = []
  const connect = (kid: number) => {
    const channel = {
      answer: (type: string, answerer: () => unknown) => answerers.set(`${kid} ${type}`, answerer),
      sendFrame: () => recipients.push(kid),
      send: (_: string, event: types.ClusterMemberEvent) => notifications.push([kid, event]),
    }
    channels.set(kid, channel)
    for (const listener of messages.onChannelOpened) listener(kid, channel as never)
  }
  for (const kid of [1, 2, 3]) connect(kid)
  const ask = (kid: number, type: string, data: unknown) => answerers.get(`${kid} ${type}`)?.(data)
  /** Returns the recipients, or false if the message is left to the ordinary broadcast. */
  const send = (kid: number, data: unknown, type = `${types.fromKidTypePrefix}${kid}`) =>
    messages.relayFrame(kid, { type, data } as Frame) && recipients.splice(0)
  return { server, relay, channels, connect, ask, send, notifications }
}

test('cluster relay: process.send reaches only the kids that have a message listener', async (t) => {
  const { relay, ask, send } = createCluster()
  ask(2, types.subscribeMessageType, true)
  t.strictSame(send(3, 'a'), [], 'only the primary can subscribe as the primary')
  ask(1, types.subscribeMessageType, true)
  t.strictSame([send(3, 'a'), send(1, 'a')], [[1], [1]])
  for (const kid of [2, 3]) ask(kid, types.subscribeMessageType, false)
  t.strictSame(send(3, 'a'), [1, 2], 'the sender gets no copy')
  t.strictSame(send(3, 'ready'), [1], "only the primary gets 'ready'")
  for (const kid of [1, 2]) relay.onKidExit(kid, { code: 0, signal: null })
  t.strictSame(send(3, 'a'), [])
})

test('cluster relay: a primary is needed while another kid drains, or its successor starts', async (t) => {
  for (const [stages, expected] of [
    [[], false],
    [['up', 'up'], false],
    [['up', 'leaving'], true],
    [['killed'], true],
    [['up', 'pending'], true],
    [['pending'], false],
  ] as const) {
    const { server, channels, ask } = createCluster()
    for (const [index, kid] of [2, 3].entries()) {
      const stage = stages[index]
      if (stage === undefined) channels.delete(kid)
      else Object.assign(server.parent.state.kids.get(kid) ?? {}, { stage })
    }
    const answers = [1, 2].map((kid) => ask(kid, types.isNeededMessageType, undefined))
    t.strictSame(answers, [expected, false], `the other kids: ${stages}`)
  }
})

test('cluster relay: only the primary can send to a specific kid, and only in its own generation', async (t) => {
  const { server, connect, send } = createCluster()
  const sendTo = (from: number, to: number) => send(from, 'a', `${types.toKidTypePrefix}${to}`)
  connect(server.reload())
  t.strictSame(sendTo(1, 2), [2])
  t.strictSame([sendTo(2, 3), sendTo(1, 1), sendTo(1, 4), sendTo(1, 9)], [[], [], [], []])
  t.strictSame(server.logged, [])
})

test('cluster relay: ignores other message types, and kids that run a handler', async (t) => {
  const { server, relay, connect, ask, send } = createCluster()
  t.equal(send(2, 'a', 'chat'), false)
  t.equal(send(2, 'a', `${types.fromKidTypePrefix}3`), false, 'a kid cannot pose as another')
  const handlerOptions = parseOptions({ handler: 'h.js' })
  server.parent.optionsOfGeneration = () => handlerOptions
  t.equal(send(2, 'a'), false)
  connect(server.reload())
  t.equal(ask(4, types.ticketKeysMessageType, [hashOf(1), keyOf(1)]), undefined)
  t.equal(relay.createKidResource({ ...server.specOf(1), options: handlerOptions }), undefined)
})

test('cluster relay: drops the messages of a primary that has forked', async (t) => {
  const { server, relay, ask, send } = createCluster()
  ask(2, types.subscribeMessageType, false)
  const rules = {
    hasClients: true,
    awaitsReadyMessage: false,
    isTrialRun: false,
    oldParentWorkerCount: 0,
  }
  server.dispatch({ type: 'fork', kid: 1, index: 0, listeners: [], rules })
  t.strictSame(send(1, 'a'), [])
  t.equal(relay.createKidResource(server.specOf(4)), undefined, 'its workers get no emulated role')
})

test('cluster relay: warns once about a message without recipients', async (t) => {
  const warning = 'kid 2 calls process.send, but there is no listener: '
  for (const [length, excerpt] of [
    [58, `"${'x'.repeat(58)}"`],
    [59, `"${'x'.repeat(59)}...`],
  ] as const) {
    const { server, ask, send } = createCluster()
    ask(2, types.subscribeMessageType, false)
    send(3, 'delivered')
    for (const data of ['ready', 'x'.repeat(length), 'second']) send(2, data)
    t.strictSame(server.logged, [warning + excerpt])
  }
})

test('cluster relay: only a primary that is not being replaced can ask to replace another kid', async (t) => {
  const { server, ask } = createCluster()
  ask(2, types.replaceKidMessageType, 3)
  ask(1, types.replaceKidMessageType, 1)
  ask(1, types.replaceKidMessageType, 2)
  server.dispatch({ type: 'recycle', kid: 1 })
  ask(1, types.replaceKidMessageType, 3)
  t.strictSame(server.events, [{ type: 'recycle', kid: 2 }])
  const draining = createCluster()
  draining.server.receiveLine(1, 'leaving SIGTERM')
  draining.ask(1, types.replaceKidMessageType, 2)
  t.strictSame(draining.server.events, [])
})

test("cluster relay: the primary gets node:cluster's events of the other kids", async (t) => {
  const { relay, notifications } = createCluster()
  for (const kid of [1, 2, 3]) relay.onKidSpawned(kid, 100 + kid)
  relay.onEvent({ type: 'done', kid: 2, count: 1 })
  relay.onKidExit(3, { code: 1, signal: null })
  // A primary that comes up gets the kids that are already running.
  relay.onEvent({ type: 'up', kid: 1 })
  relay.onKidExit(2, { code: null, signal: 'SIGTERM', wasRequested: true })
  t.strictSame(notifications, [
    [1, { is: 'online', id: 2, pid: 102 }],
    [1, { is: 'online', id: 3, pid: 103 }],
    [1, { is: 'exit', id: 3, pid: 103, code: 1, signal: null, isAsked: false }],
    [1, { is: 'online', id: 2, pid: 102 }],
    [1, { is: 'exit', id: 2, pid: 102, code: null, signal: 'SIGTERM', isAsked: true }],
  ])
})

test("cluster relay: `listening` has the address in node:cluster's format", async (t) => {
  const { server, relay, notifications } = createCluster()
  for (const [address, expected] of [
    [undefined, { address: '::', port: 0, addressType: 6 }],
    [
      { kind: 'unix', path: '/a' },
      { address: '/a', port: -1, addressType: -1 },
    ],
    [
      { kind: 'tcp', host: '::1', port: 1 },
      { address: '::1', port: 1, addressType: 6 },
    ],
    [
      { kind: 'tcp', host: '127.0.0.1', port: 2 },
      { address: '127.0.0.1', port: 2, addressType: 4 },
    ],
  ]) {
    server.address = address as never
    relay.onEvent({ type: 'up', kid: 2 })
    t.strictSame(notifications.pop()?.[1].address, expected)
  }
})

test("cluster relay: a kid's environment has its instance number and role", async (t) => {
  const { server, relay } = createCluster()
  const envOf = (kid: number, changes = {}) =>
    relay
      .createKidResource({ ...server.specOf(kid), options: programOptions(changes) })
      ?.env?.(Number)
  const expected = (id: number, isPrimary: boolean) => ({
    NODE_APP_INSTANCE: String(id - 1),
    [types.clusterRoleEnvName]: JSON.stringify({ id, isPrimary }),
  })
  t.strictSame([envOf(1), envOf(2)], [expected(1, true), expected(2, false)])
  t.strictSame(envOf(1, { clusterPrimary: 'off' }), expected(1, false))
  t.strictSame(envOf(1, { messages: 'off' }), { NODE_APP_INSTANCE: '0' })
})

test('emulatesClusterPrimary: is true only for an app with clusterPrimary and messages on', async (t) => {
  const options = programOptions()
  const { serves } = parseOptions({ handler: 'h.js' })
  const changes = [{}, { serves }, { clusterPrimary: 'off' }, { messages: 'off' }] as const
  t.strictSame(
    changes.map((change) => emulatesClusterPrimary({ ...options, ...change })),
    [true, false, false, false],
  )
})

test("TLS ticket keys: the first kid's key for a server is shared only within its generation", async (t) => {
  const keys = new TicketKeys()
  for (const [generation, server, offered, expected, title] of [
    [1, 1, 1, 1, 'the first kid keeps its key'],
    [1, 1, 2, 1, 'the next one gets that key'],
    [1, 2, 3, 3, 'another server has its own'],
    [2, 1, 4, 4, 'a reload starts afresh'],
    [1, 1, 5, 5, 'an old kid does not get the new key'],
    [1, 2, 6, 6, 'an old kid keeps its key'],
    [2, 2, 7, 7, 'and does not pass it to new kids'],
    [2, 1, 8, 4, 'the new key is shared'],
  ] as const) {
    t.equal(
      keys.resolveSharedKey(generation, [hashOf(server), keyOf(offered)]),
      keyOf(expected),
      title,
    )
  }
})

test('TLS ticket keys: are validated, and stored for at most 100 servers', async (t) => {
  const { ask } = createCluster()
  for (const message of [null, [], [hashOf(1), 'short'], ['short', keyOf(1)]]) {
    t.throws(() => ask(1, types.ticketKeysMessageType, message), TypeError)
  }
  const offer = (server: number, key: number) =>
    ask(key, types.ticketKeysMessageType, [hashOf(server), keyOf(key)])
  for (let server = 1; server <= 101; server++) offer(server, 1)
  t.strictSame([offer(100, 2), offer(101, 2)], [keyOf(1), keyOf(2)])
})
