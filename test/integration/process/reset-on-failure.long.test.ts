/** A client gets the whole response or a reset: with `resetOnFailure`, and always with HTTP/1.0. */

import {
  close,
  connect,
  read,
  shouldRetryRead,
  shutdownWrite,
  waitForDescriptor,
  writeText,
} from '../../../src/system/descriptors.js'
import { errnoName } from '../../../src/system/errno.js'
import { portOf } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { handlerOptions, type TestServer, withServer } from '../../support/harness/test-server.js'

/**
 * Returns the size of the response, or the error. Not a `net.Socket`, because Node.js 20 reports a
 * clean end if a reset arrives together with data.
 */
async function runJob(
  served: TestServer,
  job: string,
  halfCloses = true,
): Promise<number | string> {
  const countEnded = () => served.counters.done + served.counters.lost + served.counters.cut
  const endedBefore = countEnded()
  const fd = connect('127.0.0.1', portOf(served))
  waitForDescriptor(fd, 'writable', 10_000)
  writeText(fd, job)
  if (halfCloses) shutdownWrite(fd)
  // Until then a part of the response stays in the kid's send buffer, which a reset discards.
  await served.until(() => countEnded() > endedBefore)
  const buffer = Buffer.alloc(1_000_000)
  let bytes = 0
  let result = 0
  await waitUntil(() => {
    for (result = read(fd, buffer); result > 0; result = read(fd, buffer)) bytes += result
    return !shouldRetryRead(result)
  }, `the end of the job ${job}`).finally(() => close(fd))
  return result === 0 ? bytes : errnoName(result)
}

for (const [kind, options] of [
  ['socket', handlerOptions('fails-halfway')],
  ['blocking', { ...handlerOptions('fails-halfway-blocking'), blocking: 'on' }],
] as const) {
  withServer(
    `resetOnFailure: only a complete response of a ${kind} handler ends cleanly`,
    {
      ...options,
      kids: 1,
      resetOnFailure: 'on',
      mayLog: [/the handler failed/, /kid 1 (died|ended)/],
    },
    async (t, served) => {
      const expected = {
        succeed: 300_004,
        close: 300_004,
        throw: 'ECONNRESET',
        kill: 'ECONNRESET',
      }
      for (const [job, outcome] of Object.entries(expected))
        t.equal(await runJob(served, job), outcome, job)
    },
  )
}

withServer(
  'resetOnFailure: a pipeline() that auto cuts is reset, and frees its kid',
  {
    ...handlerOptions('pipes-generator'),
    kids: 1,
    resetOnFailure: 'on',
    mayLog: [/the handler failed/, /a response was lost/],
  },
  async (t, served) => {
    const expected = {
      cut: 'ECONNRESET',
      throw: 'ECONNRESET',
      return: 'ECONNRESET',
      finish: 1,
      'await close': 1,
    }
    for (const [job, outcome] of Object.entries(expected))
      t.equal(await runJob(served, job), outcome, job)
  },
)

withServer(
  'HTTP/1.0: a response without a length is reset if it is cut off',
  {
    ...handlerOptions('http-fails-halfway'),
    protocol: 'http',
    kids: 1,
    slots: 2,
    connectionTimeout: 1_000,
    mayLog: [/in the middle of a response/],
  },
  async (t, served) => {
    const ask = (path: string) => runJob(served, `GET ${path} HTTP/1.0\r\n\r\n`, false)
    for (const path of ['/throw', '/destroy', '/hang']) t.equal(await ask(path), 'ECONNRESET', path)
    for (const path of ['/end', '/throw?length']) t.type(await ask(path), 'number', path)
  },
)
