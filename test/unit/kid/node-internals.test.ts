/** The table of Node.js internals is complete, and its probes notice a change. */

import { ChildProcess } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { ServerResponse } from 'node:http'
import net from 'node:net'
import { join } from 'node:path'
import timers from 'node:timers'
import tls from 'node:tls'
import { fileURLToPath } from 'node:url'
import v8 from 'node:v8'
import { test } from 'tap'
import { nodeInternals, warningsAboutInternals } from '../../../src/kid/lifecycle/node-internals.js'

test('node internals: the table names every private member that the source uses', async (t) => {
  const source = fileURLToPath(new URL('../../../src', import.meta.url))
  const listedNames = nodeInternals.map(({ name }) => name).join(' ')
  const usedInternals = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !file.endsWith('node-internals.ts'))
    .flatMap((file) => readFileSync(join(source, file), 'utf8').match(/(?<=\.)_[a-z]\w+/g) ?? [])
  t.ok(usedInternals.includes('_load'), 'the search finds private members')
  // These belong to pg-pool, in the table of connection timers, and to prom-client.
  const libraryNames = ['_remove', '_defaultLabels']
  t.strictSame(
    usedInternals.filter((name) => !listedNames.includes(name) && !libraryNames.includes(name)),
    [],
  )
})

/** Runs synchronous code while a property has another value. */
function withProperty<T>(owner: object, name: string, value: unknown, run: () => T): T {
  const original = Object.getOwnPropertyDescriptor(owner, name)
  Object.defineProperty(owner, name, { value, configurable: true, writable: true })
  try {
    return run()
  } finally {
    if (original === undefined) Reflect.deleteProperty(owner, name)
    else Object.defineProperty(owner, name, original)
  }
}

test('node internals: a probe fails if Node.js behaves differently', async (t) => {
  const noop = () => {}
  const respondWith = (_header: string, _last: boolean) => () => ({ _header, _last })
  const { prototype: response } = ServerResponse
  // biome-ignore format: one row a line
  const table: [row: string, owner: object, name: string, value: unknown][] = [
    ['the getters of process.stdout', process, 'stderr', process.stderr],
    ['the event socket', response, 'assignSocket', noop],
    ['response._keepAliveTimeout', response, 'writeHead', respondWith('', true)],
    ['response._last', response, 'writeHead', respondWith('', true)],
    ['response._last', response, 'writeHead', respondWith('', false)],
    ['the property listener', EventEmitter.prototype, 'listeners', () => []],
    ['a timeout event', net.Socket.prototype, 'emit', () => false],
    ['a timeout event', net.Socket.prototype, 'destroyed', true],
    ['pauseOnCreate', net.Socket, 'toString', () => 'options.pauseOnCreate'],
    ['pauseOnCreate', net.Socket, 'toString', () => 'emitClose = false'],
    ['the list of options', net.Server, 'toString', () => 'options.newOption'],
    ['the prototype of an accepted', tls.TLSSocket.prototype, 'end', noop],
    ['timerListMap', timers, 'setTimeout', () => ({})],
    ['process.moduleLoadList', v8, 'setHeapSnapshotNearHeapLimit', noop],
    ['the symbol kIsUsedAsStdio', ChildProcess.prototype, 'spawn', noop],
    ['the names in process', process, 'getActiveResourcesInfo', () => ['Timeout']],
  ]
  for (const [row, owner, name, value] of table) {
    const { probe = noop } = nodeInternals.find((each) => each.name.startsWith(row)) ?? {}
    t.equal(withProperty(owner, name, value, probe), false, `${row}, with another ${name}`)
  }
})

test('node internals: a probe that throws warns only on an untested release, and not if denied', async (t) => {
  for (const [version, code, isWarned] of [
    ['20.999.0', 'EINVAL', true],
    ['20.999.0', 'ERR_ACCESS_DENIED', false],
    ['20.20.1', 'EINVAL', false],
  ] as const) {
    const fail = () => {
      throw Object.assign(new Error('failed'), { code })
    }
    const warnings = withProperty(process, 'getActiveResourcesInfo', fail, () =>
      warningsAboutInternals(version),
    )
    t.equal(warnings.join().includes('getActiveResourcesInfo'), isWarned, `${version} ${code}`)
  }
})
