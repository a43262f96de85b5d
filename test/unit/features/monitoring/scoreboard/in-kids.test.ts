/** What a kid records in the file that its parent has passed. */

import { fstatSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { readEntry } from '../../../../../src/features/monitoring/scoreboard/entry.js'
import {
  layoutChecksum,
  partOffset,
  scoreboardFileSize,
} from '../../../../../src/features/monitoring/scoreboard/file-layout.js'
import { attach } from '../../../../../src/features/monitoring/scoreboard/in-kids.js'
import { readKidFigures } from '../../../../../src/features/monitoring/scoreboard/kid-figures.js'
import { readOutcomes } from '../../../../../src/features/monitoring/scoreboard/outcomes.js'
import { observeRequest } from '../../../../../src/features/serving/http/observed-request.js'
import { serverHooks } from '../../../../../src/features/serving/http/server/server-hooks.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import {
  observeConnectionOutcomes,
  reportConnectionOutcome,
} from '../../../../../src/kid/runtime/connection-outcomes.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { requestObservers } from '../../../../../src/kid/runtime/requests.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { createFakeSlot } from '../../../kid/runtime/fake-slot.js'

/** Attaches the feature, and takes what it has registered out of this process's globals. */
function startKid(t: Test, protocol: string, slowAfter?: number) {
  const path = join(shortTempDirectory(t), 'entry')
  writeFileSync(path, Buffer.alloc(partOffset.stack))
  const scoreboardFd = openSync(path, 'r+')
  const settings = {
    scoreboardFd,
    scoreboardSize: scoreboardFileSize,
    scoreboardLayout: layoutChecksum,
    slowAfter,
    serves: { kind: 'handler', protocol },
  }
  const [serverCount, requestCount] = [serverHooks.length, requestObservers.length]
  t.teardown(() => void requestObservers.splice(requestCount))
  const { parking } = createFakeSlot()
  const monitorCount = process.listenerCount('uncaughtExceptionMonitor')
  const feature = attach({
    startupInfo: { settings },
    connections: { parking },
    loop: { reportFailure: () => {} },
  } as unknown as KidProcess)
  t.throws(() => fstatSync(scoreboardFd), { code: 'EBADF' }, 'the app does not inherit the file')
  for (const monitor of process.listeners('uncaughtExceptionMonitor').slice(monitorCount)) {
    process.off('uncaughtExceptionMonitor', monitor)
  }
  const [onServer] = serverHooks.splice(serverCount)
  return { feature, onServer, parking, path, read: () => readEntry(readFileSync(path)) }
}

/** Reports a request whose response will have this status. */
function startRequest(statusCode: number, url = '/a') {
  const req = { method: 'GET', url, rawHeaders: [] }
  const response = { req, headersSent: true, statusCode } as unknown as ServerResponse
  return observeRequest(response, 1, { waited: 7 } as Kid)
}

test('scoreboard in a kid: an SCGI kid records from the start, but not its warm-up', async (t) => {
  const { feature, read } = startKid(t, 'scgi')
  t.strictSame(read()?.countsByStatusClass, [0, 0, 0, 0, 0])
  const request = startRequest(404)
  t.has(read()?.running, [{ text: 'GET /a' }])
  request?.end(499)
  t.strictSame(read()?.countsByStatusClass, [0, 0, 0, 1, 0])
  await feature?.warmUp?.({} as never)
  t.strictSame(read()?.countsByStatusClass, [0, 0, 0, 0, 0])
})

test('scoreboard in a kid: an HTTP kid records once it has an HTTP server', async (t) => {
  const { onServer, read } = startKid(t, 'http', 1_000)
  const server = createServer()
  onServer?.(server, false)
  t.equal(read(), undefined)
  onServer?.(server, true)
  startRequest(200)
  t.has(read()?.running, [{ text: 'GET /a', queuedMs: 7 }])
})

test('scoreboard in a kid: a TCP kid records no requests', async (t) => {
  t.strictSame([startKid(t, 'tcp').onServer, startRequest(200)], [undefined, undefined])
})

test("scoreboard in a kid: a TCP kid's figures are kept after a warm-up", async (t) => {
  const { feature, path } = startKid(t, 'tcp')
  t.teardown(() => observeConnectionOutcomes(undefined))
  for (const outcome of ['failed', 'good', 'good', 'abandoned'] as const)
    reportConnectionOutcome(outcome)
  await feature?.warmUp?.({} as never)
  t.has(readKidFigures(readFileSync(path).subarray(partOffset.figures)), {
    goodConnections: 2,
    failedConnections: 1,
    neutralConnections: 0,
    abandonedConnections: 1,
    connectionHistory: 0b100,
  })
})

test('scoreboard in a kid: a warm-up resets no other part of the file', async (t) => {
  const { feature, path } = startKid(t, 'scgi')
  writeFileSync(path, Buffer.alloc(partOffset.stack, 1), { flag: 'r+' })
  await feature?.warmUp?.({} as never)
  const bytes = readFileSync(path)
  t.notOk(bytes.subarray(partOffset.eventLoop, partOffset.outcomes).includes(0))
  t.notOk(bytes.subarray(partOffset.outcomes, partOffset.journal).includes(1))
  t.notOk(bytes.subarray(partOffset.journal).includes(0))
})

test('scoreboard in a kid: refuses to start if the parent has another layout', async (t) => {
  for (const scoreboardLayout of [undefined, layoutChecksum + 1])
    t.throws(() => attach({ startupInfo: { settings: { scoreboardLayout } } } as KidProcess), {
      name: 'KidError',
      message: /^the files of preforkd were replaced by another version/,
    })
})

test('scoreboard in a kid: a request that ends leaves both records, and the others stay', async (t) => {
  const { read, path } = startKid(t, 'scgi')
  startRequest(200, '/open')
  startRequest(500)?.end(499)
  t.strictSame(
    read()?.running.map(({ text }) => text),
    ['GET /open'],
  )
  t.has(readOutcomes(readFileSync(path).subarray(partOffset.outcomes)), { received: 2, failed: 1 })
})

test('scoreboard in a kid: counts each keep-alive close under its reason', async (t) => {
  const { parking, path } = startKid(t, 'http')
  for (const reason of ['drain', 'proxyLimit', 'drain'] as const) parking.countClose(reason)
  const { keepAliveCloses } = readOutcomes(readFileSync(path).subarray(partOffset.outcomes))
  t.strictSame(keepAliveCloses, [2, 0, 0, 0, 0, 0, 0, 0, 1])
})
