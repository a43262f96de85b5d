/** Which listeners and servers belong to an exported app. */

import { createServer } from 'node:http'
import { Server } from 'node:net'
import { test } from 'tap'
import { recognizeServersOf } from '../../../../../src/features/serving/apps/kid/exported-app.js'
import {
  type ExportCandidate,
  isWiderThan,
  selectExportListeners,
} from '../../../../../src/features/serving/apps/parent/export-listeners.js'
import { parseListenAddress, type TcpAddress } from '../../../../../src/options/listen-address.js'

const tcp = (text: string) => parseListenAddress(text) as TcpAddress

test('selectExportListeners: an export gets the listeners of its app, and no others', async (t) => {
  for (const [listeners, expected] of [
    ['1 further, 2 export, 3 app, 4', [1]],
    ['1 activated, 2 activated, 3', [0, 1]],
    ['1, 2 app', [1]],
    ['1, 80, 80', [1, 2]],
    ['1, 2, 1', [0, 2]],
    ['1 further', []],
  ] as const) {
    const candidates = listeners.split(', ').map((text, number) => {
      const [port, word] = text.split(' ')
      const isActivated = word === 'activated'
      const role = (isActivated ? undefined : word) as ExportCandidate['role']
      return { number, address: tcp(`:${port}`), role, isActivated }
    })
    t.strictSame(selectExportListeners(candidates, tcp(':80'), true), expected, listeners)
  }
})

test('isWiderThan: only a wildcard address can be narrowed', async (t) => {
  for (const [open, wanted, expected] of [
    ['[::]:1', '127.0.0.1:1', true],
    ['[::]:1', '0.0.0.0:1', true],
    ['[::]:1', '[::]:1?ipv6only=1', true],
    ['[::]:1', '[::]:1', false],
    ['0.0.0.0:1', '[::]:1', false],
    ['0.0.0.0:1', '0.0.0.0:1', false],
    ['127.0.0.1:1', '[::1]:1', false],
  ] as const)
    t.equal(isWiderThan(tcp(open), tcp(wanted)), expected, `${open}, ${wanted}`)
})

test('recognizeServersOf: finds the server of each kind of export', async (t) => {
  const [handler, server, koa] = [() => {}, createServer(), { callback: () => () => {} }]
  for (const [name, exported, getServer] of [
    ['function', handler, () => createServer(handler)],
    ['TCP handler', handler, () => new Server(handler)],
    ['server', server, () => server],
    ['Fastify', { server }, () => server],
    ['Polka', { handler }, () => createServer(handler)],
    ['Koa', koa, () => createServer(koa.callback())],
  ] as const) {
    const isServerOfExport = recognizeServersOf(exported)
    t.strictSame([getServer(), createServer(() => {})].map(isServerOfExport), [true, false], name)
  }
})
