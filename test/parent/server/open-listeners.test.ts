/**
 * Tests which listeners are opened for a list of addresses: bare ports next to others, each kind of
 * kid, and upgrades.
 */

import { openSync } from 'node:fs'
import t from 'tap'
import { Handover } from '../../../src/features/service/system/handover.js'
import { formatListenAddress } from '../../../src/options/listen-address.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../src/options/registry.js'
import type { KeyedListener } from '../../../src/parent/loop/attached.js'
import { openListeners } from '../../../src/parent/server/open-listeners.js'
import { binding } from '../../../src/system/binding.js'
import { closeListener } from '../../../src/system/sockets/listeners.js'
import { needsMissingFeature } from '../../options/missing-features.js'
import { createDescriptorLeakCheck } from '../../system/observe.js'

const checkNoFdLeak = createDescriptorLeakCheck()

const handlerOptions: PreforkerOptions = { handler: 'h.js' }
/** Addresses with the placeholder PORT, which is replaced by a free port. */
type AddressTemplates = readonly string[]

function optionsFor(templates: AddressTemplates, port: number, serves = handlerOptions) {
  const listen = templates.map((text) => text.replace('PORT', `${port}`))
  return parseOptions({
    ...serves,
    listen,
    ...(templates.join().includes('tls') && { tlsCert: 'c' }),
  })
}

/**
 * Formats the listeners as a user would write them, with any name that differs from the address.
 */
function formatListeners(all: readonly KeyedListener[], port: number): string[] {
  return all.map(({ listener: { name, address } }) => {
    t.equal(name, address.name)
    const text = formatListenAddress(address)
    const formatted = `${name === text ? '' : `${name}=`}${text}${address.tls ? ' tls' : ''}`
    return formatted.replaceAll(`:${port}`, '')
  })
}

function closeAll(all: readonly KeyedListener[]): void {
  for (const { listener } of all) closeListener(listener)
}

/** A port that is free at every address. */
async function freePort(): Promise<number> {
  const all = await openListeners(parseOptions({ ...handlerOptions, listen: '[::]:0' }), undefined)
  closeAll(all)
  const [port] = all.map(({ listener }) => (listener.address as { port: number }).port)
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
  t.test(`listen for a ${Object.keys(serves)}: ${templates} opens ${expected}`, async (t) => {
    const port = await freePort()
    const all = await openListeners(optionsFor(templates.split(' and '), port, serves), undefined)
    t.equal(formatListeners(all, port).join(' and '), expected)
    closeAll(all)
  })
}

t.test(
  'listen: a bare port plus localhost opens both loopback addresses, however localhost resolves',
  async (t) => {
    const port = await freePort()
    const all = await openListeners(optionsFor(['PORT', 'local=localhost:PORT'], port), undefined)
    t.strictSame(
      formatListeners(all, port)
        .map((text) => text.replace('local=', ''))
        .sort(),
      loopbacks,
    )
    closeAll(all)
  },
)

/** Builds the handover that a new parent would get, within this process. */
function buildHandover(all: readonly KeyedListener[]): Handover {
  const inherited = all.map(({ key, listener }) => {
    return { key, listener: { ...listener, fd: binding.duplicate(listener.fd, 3) } }
  })
  return new Handover(inherited, openSync('/dev/null', 'w'))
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
  t.test(`${title} ${to.join(' and ')}${serves === undefined ? '' : ' of kids'}`, async (t) => {
    const port = await freePort()
    const old = await openListeners(optionsFor(from, port), undefined)
    const handover = buildHandover(old)
    const reopened = await openListeners(optionsFor(to, port, serves), handover)
    t.strictSame(formatListeners(reopened, port), expected)
    handover.answer()
    closeAll(reopened)
    closeAll(old)
  })
}

t.test('open listeners: no file descriptor has leaked', checkNoFdLeak)
