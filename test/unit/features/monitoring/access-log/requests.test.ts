/** Which requests a kid logs and with which values, and what the parent logs for a dead kid. */

import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { formatAccessLine } from '../../../../../src/features/monitoring/access-log/access-lines.js'
import { attach } from '../../../../../src/features/monitoring/access-log/in-kids.js'
import { openAccessLog } from '../../../../../src/features/monitoring/access-log/in-parent.js'
import { ForwardedHeaders } from '../../../../../src/features/monitoring/access-log/kid/forwarded.js'
import { observeRequest } from '../../../../../src/features/serving/http/observed-request.js'
import { serverHooks } from '../../../../../src/features/serving/http/server/server-hooks.js'
import {
  reportRequest,
  reportResponseEnd,
  requestObservers,
} from '../../../../../src/kid/runtime/requests.js'
import { read, setNonBlocking } from '../../../../../src/system/descriptors.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { openTestPipe } from '../../../system/sockets.js'

const now = 1_800_000_000_000
const handle = { number: 3, waited: 7, listener: { address: '[::]:80' } }
const parseLines = (text: string) => text.split('\n').flatMap((l) => (l ? [JSON.parse(l)] : []))

/** Attaches the feature to a fake kid, and takes back what it has registered globally. */
function setUp(t: Test) {
  const clock = new FakeClock(t)
  const startedAt = clock.now
  replaceProperties(t, Date, { now: () => now + clock.now - startedAt })
  const { readFd, writeFd: accessFd } = openTestPipe(t)
  setNonBlocking(readFd, true)
  const settings = {
    accessFd,
    accessLogFormat: 'json',
    accessLogExclude: ['/health'],
    trustedProxies: ['10.0.0.1'],
  }
  const warnings: string[] = []
  const log = { warn: (_: object, text: string) => warnings.push(text) }
  const kid = { isUp: true, startupInfo: { settings }, handle: { log } }
  const feature = attach(kid as never)
  t.teardown(() => void requestObservers.pop())
  const observeServer = serverHooks.pop()
  const onExit = process.listeners('exit').at(-1) as () => void
  process.off('exit', onExit)
  const readLines = () => {
    const buffer = Buffer.alloc(65_536)
    return parseLines(buffer.toString('latin1', 0, Math.max(0, read(readFd, buffer))))
  }
  return { clock, kid, feature, observeServer, onExit, readLines, warnings }
}

function reportScgiRequest(fields: object, remoteAddress?: string): void {
  const socket = { remoteAddress, bytesWritten: 9 }
  const defaults = {
    kid: handle,
    socket,
    startedAt: 0,
    method: 'GET',
    protocol: 'SCGI',
    headers: {},
  }
  const request = { ...defaults, ...fields } as never
  reportResponseEnd(request, reportRequest(request))
}

test('access log: omits warm-up requests and excluded paths that succeed', async (t) => {
  const { kid, onExit, readLines } = setUp(t)
  const log = (url: string, status: number) => reportScgiRequest({ url, status })
  log('/health?a', 399)
  log('/health', 400)
  log('/health/more', 200)
  kid.isUp = false
  log('/warm-up', 200)
  onExit()
  const lines = readLines().map(({ url, status, bytes, kid }) => `${url} ${status} ${bytes} ${kid}`)
  t.strictSame(lines, ['/health 400 9 3', '/health/more 200 9 3'])
})

test("access log: SCGI's REMOTE_ADDR is used only if it comes from a trusted proxy", async (t) => {
  const { onExit, readLines } = setUp(t)
  for (const address of ['10.0.0.1', '10.0.0.2', '']) {
    reportScgiRequest({ url: '/', status: 200, reportedAddress: '192.0.2.7' }, address)
  }
  onExit()
  t.strictSame(
    readLines().map(({ address }) => address ?? ''),
    ['192.0.2.7', '10.0.0.2', ''],
  )
})

test('access log: each request of a connection has its own number, size and times', async (t) => {
  const { clock, feature, readLines } = setUp(t)
  const socket = { remoteAddress: '::ffff:10.0.0.1' }
  const serve = (headers: object, bytesWritten: number | undefined, headersSent = true) => {
    const req = { socket, headers, method: 'GET', url: '/mount/a', httpVersion: '1.1' }
    const response = { req, headersSent, statusCode: 201 }
    const record = observeRequest(response as never, clock.now, handle as never)
    Object.assign(socket, { bytesWritten, remoteAddress: undefined })
    req.url = '/a'
    clock.advance(20)
    record?.end(499, clock.now)
    t.equal(record?.endedAt, clock.now)
  }
  serve({ referer: 'r', 'user-agent': 'u' }, 100)
  serve({ 'x-forwarded-for': '192.0.2.7', 'x-request-start': `t=${now - 30}` }, 130)
  serve({}, undefined, false)
  await feature.flushBeforeExit?.(0)
  const common = { url: '/mount/a', protocol: 'HTTP/1.1', duration: 20, kid: 3 }
  const first = { time: new Date(now).toISOString(), referer: 'r', userAgent: 'u' }
  t.has(readLines(), [
    { ...common, ...first, request: 1, status: 201, bytes: 100, waited: 7, address: '10.0.0.1' },
    { ...common, request: 2, status: 201, bytes: 30, waited: 50, address: '192.0.2.7' },
    { ...common, request: 3, status: 499, bytes: 0, waited: 7, address: '10.0.0.1' },
  ])
})

test('X-Request-Start: a wait is never negative, and at most an hour', async (t) => {
  replaceProperties(t, Date, { now: () => now })
  const forwarded = new ForwardedHeaders(['10.0.0.1'])
  const waits = [-5, 3_600_000, 3_600_001].map((agoMs) =>
    forwarded.queueTimeMs(
      { address: '10.0.0.1', listenerAddress: '[::]:80' },
      { 'x-request-start': `${now - agoMs}` },
    ),
  )
  t.strictSame(waits, [0, 3_600_000, undefined])
})

test('access log: a field is truncated after 2,048 characters, and the timestamp follows the clock', async (t) => {
  const request = { address: '', method: 'GET', protocol: 'HTTP', status: 200, bytes: 0 }
  const format = (url: string, startedAt = now) =>
    formatAccessLine({ ...request, url } as never, { startedAt, durationMs: 0 }, 'combined')
  t.match(format('x'.repeat(2_048)), /^- - - \[.*\] "GET x{2048} HTTP"/)
  t.match(format('x'.repeat(2_049)), /"GET x{2048}\.\.\. HTTP"/)
  const seconds = [0, 999, 1_000, 0].map((ms) => /:(\d\d) /.exec(format('/', now + ms))?.[1])
  t.strictSame(seconds, ['00', '00', '01', '00'])
})

test("access log: the parent logs a dead kid's requests as 502, with their wait time if known", async (t) => {
  const accessLog = join(shortTempDirectory(t), 'access.log')
  const tasks = [
    { text: 'POST /a b', startedAt: now, queuedMs: 2.6 },
    { text: 'GET /', startedAt: now, queuedMs: 0 },
  ]
  const parent = { getKidActivity: (kid: number) => (kid === 3 ? { tasks } : undefined) }
  t.equal(openAccessLog({ options: {} } as never), undefined)
  const log = openAccessLog({ options: { accessLog, accessLogFormat: 'json' }, parent } as never)
  for (const kid of [2, 3]) log?.onKidExit?.(kid, undefined as never, 'requested')
  await log?.close?.()
  const lines = parseLines(readFileSync(accessLog, 'utf8')).map(
    ({ method, url, status, kid, waited }) => `${method}|${url}|${status}|${kid}|${waited}`,
  )
  t.strictSame(
    [lines, log?.lostLines.droppedLines],
    [['POST|/a b|502|3|3', 'GET|/|502|3|undefined'], 0],
  )
})

test('access log: a kid warns about lost lines, and about a server that is not HTTP', async (t) => {
  const { observeServer, onExit, warnings } = setUp(t)
  for (let i = 0; i < 100; i++) reportScgiRequest({ url: '/'.repeat(2_048), status: 200 })
  onExit()
  t.match(warnings, [/^\d+ lines of the access log were lost/])
  replaceProperties(t, process.stderr, { write: (text: string) => warnings.push(text) })
  observeServer?.(createServer(), false)
  t.match(JSON.parse(warnings[1] ?? ''), {
    level: 40,
    event: 'preforkd.access_log.not_http',
    msg: /^accessLog has no lines for a server/,
  })
})
