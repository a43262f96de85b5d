/**
 * Tests which listeners are opened for a list of addresses: bare ports next to others, each kind of
 * kid, and upgrades.
 */

import { existsSync, openSync } from 'node:fs'
import t, { test } from 'tap'
import { Handover } from '../../../../src/features/operations/service/system/handover.js'
import { formatListenAddress } from '../../../../src/options/listen-address.js'
import { parseOptions } from '../../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import type { KeyedListener } from '../../../../src/parent/loop/features.js'
import { activatedSocketsKey, openListeners } from '../../../../src/parent/server/open-listeners.js'
import { binding } from '../../../../src/system/binding.js'
import { closeListener, type Listener } from '../../../../src/system/sockets/listeners.js'
import { handoverState } from '../../../support/fakes/handover.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { needsMissingFeature } from '../../options/missing-features.js'
import { createDescriptorLeakCheck } from '../../system/observe.js'

const checkNoFdLeak = createDescriptorLeakCheck()

const handlerOptions: PreforkerOptions = { handler: 'h.js' }
/** Addresses with the placeholder PORT, which is replaced by a free port. */
type AddressTemplates = readonly string[]

function optionsFor(templates: AddressTemplates, port: number, serves = handlerOptions) {
  const listenAddresses = templates.map((text) => text.replace('PORT', `${port}`))
  return parseOptions({
    ...serves,
    listen: listenAddresses,
    ...(templates.join().includes('tls') && { tlsCert: 'c' }),
  })
}

/**
 * Formats the listeners as a user would write them, with any name that differs from the address.
 */
function formatListeners(listeners: readonly KeyedListener[], port: number): string[] {
  return listeners.map(({ listener: { name, address } }) => {
    t.equal(name, address.name)
    const text = formatListenAddress(address)
    const formattedAddress = `${name === text ? '' : `${name}=`}${text}${address.tls ? ' tls' : ''}`
    return formattedAddress.replaceAll(`:${port}`, '')
  })
}

function closeAll(listeners: readonly KeyedListener[]): void {
  for (const { listener } of listeners) closeListener(listener)
}

/** A port that is free at every address. */
async function freePort(): Promise<number> {
  const listeners = await openListeners(
    parseOptions({ ...handlerOptions, listen: '[::]:0' }),
    undefined,
  )
  closeAll(listeners)
  const [port] = listeners.map(({ listener }) => (listener.address as { port: number }).port)
  return port ?? 0
}

const loopbacks = ['127.0.0.1', '[::1]']
const kidOptions: PreforkerOptions = { kid: 'kid' }
const combinations: [places: string, expected: string, serves?: PreforkerOptions][] = [
  ['PORT', '127.0.0.1 and [::1]'],
  ['PORT and [::1]:PORT', '127.0.0.1 and [::1]'],
  ['[::1]:PORT and PORT', '[::1] and 127.0.0.1'],
  ['PORT and 127.0.0.1:PORT', '[::1] and 127.0.0.1'],
  ['127.0.0.1:PORT and PORT', '127.0.0.1 and [::1]'],
  ['PORT and 127.0.0.1:PORT and [::1]:PORT', '127.0.0.1 and [::1]'],
  ['PORT and :PORT', '[::]'],
  ['[::]:PORT and PORT', '[::]'],
  ['PORT and 0.0.0.0:PORT', '[::1] and 0.0.0.0'],
  ['PORT and [::]:PORT?ipv6only=1', '127.0.0.1 and [::]?ipv6only=1'],
  ['PORT and 127.0.0.2:PORT', '127.0.0.1 and [::1] and 127.0.0.2'],
  ['all=PORT and six=[::1]:PORT', 'all=127.0.0.1 and six=[::1]'],
  ['PORT?tls and [::1]:PORT', '127.0.0.1 tls and [::1]'],
  ['PORT and [::1]:PORT?tls', '127.0.0.1 and [::1] tls'],
]
// For these kinds, a bare port is a single listener.
for (const serves of [kidOptions, { server: 'server' }]) {
  combinations.push(['PORT', '127.0.0.1', serves])
  combinations.push(['PORT and [::1]:PORT', '127.0.0.1 and [::1]', serves])
  combinations.push(['PORT and 127.0.0.1:PORT', '127.0.0.1', serves])
}
for (const [templates, expected, serves = handlerOptions] of combinations) {
  if (needsMissingFeature([templates])) continue
  test(`openListeners: with the ${Object.keys(serves)} option, ${templates} opens ${expected}`, async (t) => {
    const port = await freePort()
    const listeners = await openListeners(
      optionsFor(templates.split(' and '), port, serves),
      undefined,
    )
    t.equal(formatListeners(listeners, port).join(' and '), expected)
    closeAll(listeners)
  })
}

test('listen: a bare port plus localhost opens both loopback addresses, however localhost resolves', async (t) => {
  const port = await freePort()
  const listeners = await openListeners(
    optionsFor(['PORT', 'local=localhost:PORT'], port),
    undefined,
  )
  t.strictSame(
    formatListeners(listeners, port)
      .map((text) => text.replace('local=', ''))
      .sort(),
    loopbacks,
  )
  closeAll(listeners)
})

/** Builds the handover that a new parent would get, within this process. */
function buildHandover(listeners: readonly KeyedListener[]): Handover {
  const inheritedListeners = listeners.map(({ key, listener }) => {
    return { key, listener: { ...listener, fd: binding.duplicate(listener.fd, 3) } }
  })
  return new Handover({
    ...handoverState,
    left: inheritedListeners,
    replyFd: openSync('/dev/null', 'w'),
  })
}

const upgrades: [AddressTemplates, AddressTemplates, string[], PreforkerOptions?][] = [
  [['PORT'], ['PORT'], loopbacks],
  [['PORT', '[::1]:PORT'], ['PORT', '[::1]:PORT'], loopbacks],
  [['PORT', '[::]:PORT'], ['PORT', '[::]:PORT'], ['[::]']],
  [['PORT'], ['PORT', '[::1]:PORT'], loopbacks],
  [['PORT', '[::1]:PORT'], ['PORT'], loopbacks],
  [['PORT'], ['127.0.0.1:PORT'], ['127.0.0.1']],
  // This is what a bare port meant before it included ::1.
  [['127.0.0.1:PORT'], ['PORT'], loopbacks],
  [['PORT'], ['PORT'], ['127.0.0.1'], kidOptions],
  [['PORT'], ['web=PORT?tls'], ['web=127.0.0.1 tls', 'web=[::1] tls']],
  [['one=[::1]:PORT?tls'], ['two=[::1]:PORT'], ['two=[::1]']],
]
for (const [from, to, expected, serves] of upgrades) {
  if (needsMissingFeature([...from, ...to])) continue
  const title = `upgrade: ${from.join(' and ')} becomes ${expected.join(' and ')} with listen`
  test(`${title} ${to.join(' and ')}${serves === undefined ? '' : ' and the kid option'}`, async (t) => {
    const port = await freePort()
    const oldListeners = await openListeners(optionsFor(from, port), undefined)
    const handover = buildHandover(oldListeners)
    const reopenedListeners = await openListeners(optionsFor(to, port, serves), handover)
    t.strictSame(formatListeners(reopenedListeners, port), expected)
    handover.confirmTakeover()
    closeAll(reopenedListeners)
    closeAll(oldListeners)
  })
}

/** Socket activation that offers one listener, and records what becomes of it. */
function fakeActivation(hasActivatedSockets: boolean) {
  const calls: string[] = []
  const listener = { address: { kind: 'tcp', host: '127.0.0.1', port: 1 }, inherited: true }
  const adopted = {
    listeners: [listener as Listener],
    takeOwnership: () => void calls.push('keep'),
    abandon: () => void calls.push('abandon'),
  }
  return { calls, hasActivatedSockets, adoptSockets: () => adopted }
}

test('socket activation: an app gets the sockets, unless the listen option is set or off', async (t) => {
  const appWith = (listen: string) => parseOptions({ app: 'a.js', listen })
  // An app that chooses its own addresses has none in its options.
  const choosingApp = { ...appWith('off'), listen: [] }
  for (const [options, isActivated, keys] of [
    [choosingApp, true, [activatedSocketsKey]],
    [choosingApp, false, []],
    [appWith('off'), true, []],
    [appWith('127.0.0.1:0'), true, ['127.0.0.1:0']],
  ] as const) {
    const activation = fakeActivation(isActivated)
    const listeners = await openListeners(options, undefined, activation)
    t.strictSame(
      listeners.map(({ key }) => key),
      keys,
      JSON.stringify([options.listen, isActivated]),
    )
    t.strictSame(activation.calls, keys[0] === activatedSocketsKey ? ['keep'] : [])
    closeAll(listeners.filter(({ listener }) => !listener.inherited))
  }
})

test('open listeners: a failure closes the new sockets, and leaves the activated ones', async (t) => {
  const path = `${shortTempDirectory(t)}/s`
  const parsed = parseOptions({ ...handlerOptions, listen: `unix:${path}` })
  const listen = [...parsed.listen, { kind: 'handed', name: 'systemd', wanted: 'all' } as const]
  const options = { ...parsed, listen, shedAfter: 100 }
  const activation = fakeActivation(true)
  await t.rejects(openListeners(options, undefined, activation), /shedAfter cannot be enforced/)
  t.strictSame([activation.calls, existsSync(path)], [['abandon'], false])
  await t.rejects(openListeners(options), /does not support inherited sockets/)
})

test('upgrade: an ephemeral port stays the same', async (t) => {
  const options = parseOptions({ ...handlerOptions, listen: 0 })
  const oldListeners = await openListeners(options)
  const handover = buildHandover(oldListeners)
  const newListeners = await openListeners(options, handover)
  t.strictSame(formatListeners(newListeners, 0), formatListeners(oldListeners, 0))
  handover.confirmTakeover()
  closeAll([...newListeners, ...oldListeners])
})

test('open listeners: no file descriptor has leaked', checkNoFdLeak)
