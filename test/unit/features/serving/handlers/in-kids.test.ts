/** How a kid turns a handler module into the service for its connections. */

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { attach } from '../../../../../src/features/serving/handlers/in-kids.js'
import type { SocketConnection } from '../../../../../src/features/serving/sockets/socket-connection.js'
import type { KidFeature, KidService } from '../../../../../src/kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import type { Handler } from '../../../../../src/kid/runtime/handler/handler.js'
import { close, openSocketPair } from '../../../../../src/system/descriptors.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { createLoggingKid } from './fakes.js'

const socketHandler = 'export default (socket) => {}\n'
const httpHandler = 'export default (req, res) => {}\n'
const httpKindOfListener = () => 'plain' as const
const http: KidFeature = {
  createProtocolHandler: async (module) => ({
    handler: module.default as Handler,
    httpKindOfListener,
  }),
}

/** Loads a module in a kid with these features. */
async function load(t: Test, source: string, protocol = 'tcp', features: KidFeature[] = []) {
  const path = join(shortTempDirectory(t), 'handler.mjs')
  writeFileSync(path, source)
  const { kid: handle, lines } = createLoggingKid()
  const serves = { kind: 'handler', path, protocol }
  const settings = { serves, allowHalfOpen: 'auto', waitForWork: 'off' }
  const wrapWithFeatures = async (handler: Handler) => handler
  const kid = { startupInfo: { settings }, features: [{}, ...features], handle, wrapWithFeatures }
  const service = (await attach(kid as unknown as KidProcess)?.serve?.()) as KidService
  return { service, lines }
}

test('handler module: its allowHalfOpen overrides the option, except in HTTP', async (t) => {
  for (const [exported, features, halfOpen] of [
    [undefined, [], 'auto'],
    [true, [], 'on'],
    [false, [], 'off'],
    [false, [http], 'on'],
  ] as const) {
    const source = `${socketHandler}export const allowHalfOpen = ${exported}`
    const { service } = await load(t, source, 'tcp', [...features])
    const [client, fd] = openSocketPair()
    const { socket } = service.serve(fd, createLoggingKid().kid) as SocketConnection
    t.strictSame([socket.halfOpen, socket.allowHalfOpen], [halfOpen, halfOpen !== 'off'])
    await once(socket.destroy(), 'close')
    close(client)
  }
})

test('handler module: a (req, res) function gets a warning unless the protocol is http', async (t) => {
  t.match((await load(t, httpHandler)).lines, [/^warn: .* add --protocol http$/])
  t.strictSame((await load(t, socketHandler)).lines, [])
  const { service, lines } = await load(t, httpHandler, 'http', [http])
  t.strictSame(lines, [])
  t.equal(service.httpKindOfListener, httpKindOfListener)
})

test('handler module: fails to load if the build lacks its protocol, and is not used for an app', async (t) => {
  await t.rejects(load(t, httpHandler, 'http'), /this build of preforkd does not support http/)
  const appKid = { startupInfo: { settings: { serves: { kind: 'app' } } } }
  t.equal(attach(appKid as KidProcess), undefined)
})
