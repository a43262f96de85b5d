/** How the parent answers the `listen()` and `close()` calls of a program, with real sockets. */

import { existsSync, unlinkSync } from 'node:fs'
import { type Test, test } from 'tap'
import { createAppFeature } from '../../../../../../src/features/serving/apps/in-parent.js'
import { AddressChanges } from '../../../../../../src/features/serving/apps/parent/address-changes.js'
import { portWaitMsDuringReload } from '../../../../../../src/features/serving/apps/parent/app-listeners.js'
import type { ServerMessages } from '../../../../../../src/features/serving/messages/in-parent.js'
import { parseOptions } from '../../../../../../src/options/parse.js'
import type { KidResource } from '../../../../../../src/parent/kids/spawn/kid-resource.js'
import type { ParentFeature } from '../../../../../../src/parent/loop/features.js'
import { openPipe } from '../../../../../../src/system/descriptors.js'
import { closeListener } from '../../../../../../src/system/sockets/listeners.js'
import { shortTempDirectory } from '../../../../../support/harness/addresses.js'
import { waitUntil } from '../../../../../support/harness/processes.js'
import { connectKid, isOpen } from '../pipe-client.js'
import { SimulatedServer } from '../simulated-server.js'

const anyPort = 'listen 127.0.0.1:0'
const alone = { type: 'alone' }

function startPrograms(t: Test, { isTrial = false, options = {} } = {}) {
  const server = new SimulatedServer(options)
  const messages = { channels: new Map(), onChannelOpened: [] } as unknown as ServerMessages
  const programs = createAppFeature(server.view, messages, isTrial)
  const feature = programs.hooks.at(-1) as Required<ParentFeature>
  feature.beforeFirstSpawn()
  t.teardown(() => {
    feature.close()
    for (const listener of server.listeners) closeListener(listener)
  })
  const partFor = (kid: number) =>
    feature.createKidResource(server.specOf(kid), {} as never, openPipe) as KidResource
  const connect = (number: number) => {
    const part = partFor(number)
    const kid = connectKid(t, part)
    /** Resolves with the numbers of the kid's listeners, or with any other reply. */
    const ask = async (line: string) => {
      const reply = await kid.ask(line)
      return reply.listeners?.map(({ listener }: { listener: number }) => listener) ?? reply
    }
    return { ask, raw: kid, settings: part.settings?.(Number) }
  }
  const portOf = (listener: number) =>
    Reflect.get(server.listeners[listener]?.address ?? {}, 'port')
  return { server, apps: programs, feature, partFor, connect, portOf }
}

test('listen requests: kids that ask for one path at once share one listener', async (t) => {
  const { server, connect } = startPrograms(t)
  const path = `${shortTempDirectory(t)}/s`
  server.bringUp(1)
  const kids = [connect(1), connect(2), connect(3)] as const
  const replies = await Promise.all(kids.slice(1).map(({ raw }) => raw.ask(`listen unix:${path}`)))
  t.strictSame(replies[0], replies[1])
  const [{ spare }] = replies[0].listeners
  t.equal(
    kids[0].settings?.dynamicListeners?.unboundSocketFds[spare],
    server.listeners[0]?.fd,
    'all have inherited it',
  )
  t.strictSame([...(server.kid(2).servedListeners ?? [])], [0])
  unlinkSync(path)
  t.strictSame(await kids[0].ask(`listen unix:${path}`), [0])
  t.ok(existsSync(path), 'a socket file that the program has removed is restored')
})

test("listen requests: only a kid's first listen(0) is shared", async (t) => {
  const { server, connect } = startPrograms(t)
  const first = connect(1)
  t.strictSame([await first.ask(anyPort), await first.ask(anyPort)], [[0], alone])
  server.bringUp(1)
  t.strictSame(await connect(2).ask(anyPort), [0])
})

test('listen requests: a port from listen(0) is freed on close, and its socket is reused', async (t) => {
  const { server, connect } = startPrograms(t)
  server.bringUp(1)
  t.strictSame(await connect(2).ask(anyPort), alone, 'a kid of this release is up without one')
  const kid = connect(server.reload())
  for (const _ of [1, 2]) {
    t.strictSame(await kid.ask(anyPort), [0])
    t.ok(server.listener(0).open)
    await kid.ask('close 0')
    t.notOk(server.listener(0).open)
  }
})

test('listen requests: `free` shuts a listener at once, but only if the sender serves it', async (t) => {
  const { server, connect } = startPrograms(t)
  const owner = connect(1)
  await owner.ask(anyPort)
  server.bringUp(1)
  await owner.ask('close 0')
  await connect(2).ask('free 0')
  t.strictSame(await owner.ask('free 1'), alone, 'an unknown listener is ignored')
  t.ok(server.listener(0).open)
  await owner.ask(anyPort)
  await owner.ask('free 0')
  t.notOk(server.listener(0).open)
})

test('listen requests: nothing is shared for an fd or an invalid address, or during a stop', async (t) => {
  const { server, connect } = startPrograms(t)
  const kid = connect(1)
  for (const address of ['fd:3', 'fd:0', 'unix:', '::::']) {
    t.strictSame(await kid.ask(`listen ${address}`), alone, address)
  }
  server.stop(false)
  t.strictSame(await kid.ask(anyPort), [])
  kid.raw.send('nonsense\n')
  await waitUntil(() => server.kidState(1) === 'killed', 'the kill')
  t.match(server.events, [{ type: 'protocolViolation', detail: 'listen request is malformed' }])
})

test('listen requests: a port in use fails with EADDRINUSE, but a trial start gets another port', async (t) => {
  const other = startPrograms(t)
  await other.connect(1).ask(anyPort)
  const request = `listen 127.0.0.1:${other.portOf(0)}`
  const { apps: programs, connect } = startPrograms(t)
  const kid = connect(1)
  t.strictSame(await kid.ask(request), { type: 'failed', code: 'EADDRINUSE' })
  t.ok(programs.listenError)
  await kid.ask(anyPort)
  t.equal(programs.listenError, undefined)
  const trial = startPrograms(t, { isTrial: true })
  t.strictSame(await trial.connect(1).ask(request), [0])
  t.not(trial.portOf(0), other.portOf(0))
})

test('listen requests: a different host on an open port causes one warning per reload', async (t) => {
  const { server, apps: programs, feature, connect, portOf } = startPrograms(t)
  await connect(1).ask(anyPort)
  server.bringUp(1)
  const [open, wanted] = ['127.0.0.1', '0.0.0.0'].map((host) => `${host}:${portOf(0)}`)
  const warning = `the app asks for ${wanted}, but the server still listens on ${open}: moving the app to another address on the same port requires a stop and a start`
  for (const event of [
    { type: 'up', kid: 1 },
    { type: 'reloaded', generation: 1, check: { skipReason: 'noTraffic' } },
  ] as const) {
    const kid = server.reload()
    t.strictSame(await connect(kid).ask(`listen ${wanted}`), [0])
    feature.onTick()
    t.strictSame(programs.reloadWarnings, [], 'a starting kid may only be probing')
    server.bringUp(kid)
    feature.onEvent(event)
    t.strictSame(server.logged.splice(0), [warning])
    feature.onTick()
    t.strictSame([server.logged, programs.reloadWarnings], [[], [warning]])
  }
})

test('AddressChanges: no warning if the kid has closed the new address, or also uses the old one', async (t) => {
  const server = new SimulatedServer().bringUp(1)
  server.listeners.push({ address: { kind: 'tcp', host: '127.0.0.1', port: 1 } } as never)
  const changes = new AddressChanges()
  changes.onListen(1, 0, '[::]:1')
  changes.onClose(1, 0)
  t.strictSame(changes.takeWarnings(server.parent), [])
  for (const address of ['127.0.0.1:1', '[::]:1']) changes.onListen(1, 0, address)
  t.strictSame(changes.takeWarnings(server.parent), [])
})

test('listen requests: a new kid is expected to open the listeners that all running kids serve', async (t) => {
  const { server, feature, connect } = startPrograms(t)
  const directory = shortTempDirectory(t)
  const first = connect(1)
  for (const name of ['a', 'b']) await first.ask(`listen unix:${directory}/${name}`)
  server.bringUp(1)
  const second = connect(2)
  t.strictSame(second.settings?.dynamicListeners?.expectedListeners, [0, 1])
  t.equal(second.settings?.portWaitMs, undefined)
  await second.ask(`listen unix:${directory}/b`)
  server.bringUp(2)
  const { settings } = connect(server.reload())
  t.strictSame(settings?.dynamicListeners?.expectedListeners, [1])
  t.equal(settings?.portWaitMs, 10_000)
  feature.close()
  t.strictSame(Object.values(settings?.dynamicListeners?.unboundSocketFds ?? {}).filter(isOpen), [])
})

test('portWaitMsDuringReload: only the first kid of a reload waits for the old ports', async (t) => {
  const server = new SimulatedServer()
  t.equal(portWaitMsDuringReload(server.state), undefined)
  t.equal(portWaitMsDuringReload(server.bringUp(1, 2, 3).state), undefined)
  const kid = server.reload()
  t.equal(portWaitMsDuringReload(server.state), 10_000)
  t.equal(portWaitMsDuringReload(server.bringUp(kid).state), undefined)
})

test('app with the listen option: its kids get no pipes for listen requests', async (t) => {
  const { server, feature, partFor } = startPrograms(t, { options: { listen: '127.0.0.1:0' } })
  server.bringUp(1)
  t.strictSame(partFor(server.reload()).settings?.(Number), { portWaitMs: 10_000 })
  t.strictSame(feature.checkOptions(server.options), [], 'the kid checks the file')
  t.throws(() => feature.checkOptions({ ...server.options, listen: [] }), /app\.js/)
  server.options = { ...parseOptions({ handler: 'h.js' }), listen: [] }
  t.strictSame([partFor(1), feature.checkOptions(server.options)], [undefined, []])
})
