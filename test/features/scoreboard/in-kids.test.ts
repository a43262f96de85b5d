/** What a kid records in the file that its parent has passed, including an older parent's. */

import { fstatSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import {
  requestObserversOf,
  serverObservers,
} from '../../../src/features/http/request-observers.js'
import {
  entryFileSize,
  entrySize,
  eventLoopRecordEnd,
  readEntry,
} from '../../../src/features/scoreboard/entry.js'
import { attach } from '../../../src/features/scoreboard/in-kids.js'
import type { KidProcess } from '../../../src/kid/lifecycle/kid-process.js'
import type { Kid } from '../../../src/kid/runtime/handler/handler.js'
import { type ObservedRequest, requestObservers } from '../../../src/kid/runtime/requests.js'
import { shortTempDirectory } from '../../harness/addresses.js'

/** Attaches the feature, and takes what it has registered out of this process's globals. */
function startKid(t: Test, protocol: string, fileSize = entryFileSize, slowAfter?: number) {
  const path = join(shortTempDirectory(t), 'entry')
  writeFileSync(path, Buffer.alloc(fileSize))
  const cardFd = openSync(path, 'r+')
  const settings = { cardFd, slowAfter, serves: { kind: 'handler', protocol } }
  const [serverCount, requestCount] = [serverObservers.length, requestObservers.length]
  const monitorCount = process.listenerCount('uncaughtExceptionMonitor')
  const feature = attach({ inheritance: { settings } } as unknown as KidProcess)
  t.throws(() => fstatSync(cardFd), { code: 'EBADF' }, 'the app does not inherit the file')
  for (const monitor of process.listeners('uncaughtExceptionMonitor').slice(monitorCount)) {
    process.off('uncaughtExceptionMonitor', monitor)
  }
  const [onServer] = serverObservers.splice(serverCount)
  const [onRequest] = requestObservers.splice(requestCount)
  return { feature, onServer, onRequest, read: () => readEntry(readFileSync(path)) }
}

test('scoreboard in a kid: an SCGI kid records from the start, but not its warm-up', async (t) => {
  const { feature, onRequest, read } = startKid(t, 'scgi', entrySize)
  t.strictSame(read()?.answers, [0, 0, 0, 0, 0])
  const onEnd = onRequest?.({ begun: 1, method: 'GET', url: '/a' } as ObservedRequest)
  t.has(read()?.running, [{ text: 'GET /a' }])
  onEnd?.(404, 0)
  t.strictSame(read()?.answers, [0, 0, 0, 1, 0])
  await feature?.warm?.({} as never)
  t.strictSame(read()?.answers, [0, 0, 0, 0, 0])
})

test('scoreboard in a kid: an HTTP kid records once it has an HTTP server', async (t) => {
  const { onServer, read } = startKid(t, 'http', entryFileSize, 1_000)
  const server = createServer()
  onServer?.(server, false)
  t.equal(read(), undefined)
  onServer?.(server, true)
  const request = { method: 'GET', url: '/a', rawHeaders: [] } as unknown as IncomingMessage
  requestObserversOf(server).begin({ req: request } as ServerResponse, 1, { waited: 7 } as Kid)
  t.has(read()?.running, [{ text: 'GET /a', waited: 7 }])
})

test('scoreboard in a kid: a TCP kid has no requests, and an empty file is no error', async (t) => {
  t.equal(startKid(t, 'tcp').onRequest, undefined)
  t.equal(startKid(t, 'http', 0).feature, undefined)
})

test("scoreboard in a kid: records requests in an older parent's file, which has no outcomes", async (t) => {
  const { onRequest, read } = startKid(t, 'scgi', eventLoopRecordEnd)
  onRequest?.({ begun: 1, method: 'GET', url: '/a' } as ObservedRequest)(500, 0)
  t.strictSame(read()?.answers, [0, 0, 0, 0, 1])
})
