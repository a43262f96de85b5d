/** Group E: malformed SCGI and HTTP requests, sent to real kids. */

import assert from 'node:assert/strict'
import type { PreforkerOptions } from 'preforkd'
import { badRequests, request } from '../../../support/clients/scgi-requests.js'
import { fixture } from '../../../support/harness/test-process.js'
import { chunkedPost, malformedRequests } from '../../../unit/features/serving/http/malformed.js'
import { corruptBytes } from '../corrupt.js'
import { httpHandlerPath } from '../kids.js'
import { exchange, forEachConcurrently } from '../raw-clients.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipProgramTimeouts, skipReload } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'
import { heapProbeFlags, measureHeapBytes } from '../usage.js'

/** The number of fuzzed requests in a run. */
const fuzzedCount = 5_000
/**
 * The average heap growth that a request may cause in a kid. It is not 0, because compiled code
 * still grows.
 */
const maxLeakBytes = 500

/** Starts a server with two kids that does not speak the fault handler's protocol. */
async function serve(testBed: TestBed, options: PreforkerOptions): Promise<Server> {
  const defaults = { kids: 2, slots: 4, logLevel: 'info', nodeArgs: heapProbeFlags } as const
  return testBed.serve(
    { ...defaults, ...options },
    { outOfService: true, env: { FAULTS_WEIGHTS: testBed.directory } },
  )
}

interface FuzzPlan {
  readonly good: readonly Buffer[]
  readonly specialBytes: string
  /** The pattern that every non-empty response must match. */
  readonly answer: RegExp
}

/**
 * Sends thousands of fuzzed requests. None may time out, and the kids must survive without leaking
 * memory.
 */
async function sendFuzzedRequests(testBed: TestBed, server: Server, plan: FuzzPlan): Promise<void> {
  const { kids } = server
  const specialBytes = Buffer.from(plan.specialBytes, 'latin1')
  const sendRequest = async () => {
    const validRequest = plan.good[Math.floor(testBed.random() * plan.good.length)] as Buffer
    const bytes = corruptBytes(validRequest, specialBytes, testBed.random)
    const { text, result } = await exchange(server.address(), bytes)
    const bytesPreview = JSON.stringify(bytes.toString('latin1').slice(0, 500))
    assert.notEqual(result, 'timeout', `timeout for ${bytesPreview}`)
    if (text !== '') assert.match(text, plan.answer, `the answer to ${bytesPreview}`)
  }
  const halfCount = fuzzedCount / 2
  const heapSizeAfterHalf = async () => {
    await forEachConcurrently(halfCount, 16, sendRequest)
    await server.assertKidsSurvived(kids)
    const heapSizes = await Promise.all(kids.map((kid) => measureHeapBytes(kid, testBed.directory)))
    return heapSizes.reduce((sum, weight) => sum + weight)
  }
  // Exclude the one-time costs of the first requests.
  const warmHeapSize = await heapSizeAfterHalf()
  const leakedBytes = Math.round(((await heapSizeAfterHalf()) - warmHeapSize) / halfCount)
  assert.ok(leakedBytes <= maxLeakBytes, `each request leaked ${leakedBytes} bytes in a kid`)
}

const scgiOptions = { handler: fixture('handlers/speaks-scgi.js'), protocol: 'scgi' } as const
const httpOptions = { handler: httpHandlerPath, protocol: 'http' } as const
const goodHttp = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'

export const badRequestRows: readonly Row[] = [
  {
    number: 60,
    group: 'E',
    part: 'known cases',
    fault: 'malformed SCGI requests',
    inject: `${badRequests.length} requests: no colon, wrong lengths, duplicate names`,
    quick: true,
    skipColumns: { ...skipReload, program: 'programs do not support SCGI' },
    async run(testBed) {
      const server = await serve(testBed, scgiOptions)
      const { kids } = server
      await forEachConcurrently(badRequests.length, 8, async (i) => {
        const { title = '', bytes = Buffer.of() } = badRequests[i] ?? {}
        const { text, result } = await exchange(server.address(), bytes, { half: false })
        assert.match(text, /^Status: 400 /, title)
        assert.equal(result, 'ok', title)
      })
      const validResponse = await exchange(server.address(), request('', { REQUEST_URI: '/pid' }))
      assert.match(validResponse.text, /^Status: 200 /)
      await server.assertKidsSurvived(kids)
    },
  },
  {
    number: 60,
    group: 'E',
    part: 'fuzzed',
    fault: 'malformed SCGI requests',
    inject: `${fuzzedCount} valid and invalid requests with bytes changed, inserted, removed and duplicated`,
    skipColumns: { ...skipReload, program: 'programs do not support SCGI' },
    async run(testBed) {
      const server = await serve(testBed, { ...scgiOptions, headersTimeout: '5s' })
      const validRequests = [
        request('', { REQUEST_URI: '/pid' }),
        request('body', { REQUEST_URI: '/hash' }),
      ]
      await sendFuzzedRequests(testBed, server, {
        good: [...validRequests, ...badRequests.map(({ bytes }) => bytes)],
        specialBytes: '\0,:0123456789-A',
        answer: /^(Status: \d{3} |Content-Type: )/,
      })
    },
  },
  {
    number: 61,
    group: 'E',
    part: 'known cases',
    fault: 'malformed HTTP requests and request smuggling',
    inject: `${Object.keys(malformedRequests).length} requests: two lengths, bare line feeds, endless chunks and headers`,
    quick: true,
    skipColumns: skipReload,
    async run(testBed) {
      const server = await serve(testBed, httpOptions)
      const { kids } = server
      for (const [name, [status, bytes]] of Object.entries(malformedRequests)) {
        const { text, result } = await exchange(server.address(), bytes, { half: false })
        assert.notEqual(result, 'timeout', `${name}: the connection is closed`)
        const statuses = [...text.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, code]) => Number(code))
        // Data that is still in flight when the server closes can turn the error response into an
        // RST. Over TLS, Node.js itself sends no error response.
        if ((result === 'reset' || server.launch.secure) && statuses.length === 0) continue
        assert.deepEqual(statuses, status === 0 ? [] : [status], name)
      }
      assert.match((await exchange(server.address(), goodHttp)).text, /^HTTP\/1\.1 200 /)
      await server.assertKidsSurvived(kids)
    },
  },
  {
    number: 61,
    group: 'E',
    part: 'fuzzed',
    fault: 'malformed HTTP requests and request smuggling',
    inject: `${fuzzedCount} valid and invalid requests with bytes changed, inserted, removed and duplicated`,
    skipColumns: { ...skipReload, ...skipProgramTimeouts },
    async run(testBed) {
      const server = await serve(testBed, {
        ...httpOptions,
        headersTimeout: '5s',
        requestTimeout: '5s',
      })
      const badRequests = Object.values(malformedRequests).map(([, bytes]) => bytes)
      const good = [goodHttp, chunkedPost('4\r\nfour\r\n0\r\n\r\n'), ...badRequests]
      await sendFuzzedRequests(testBed, server, {
        good: good.filter((text) => text.length < 1_000).map((text) => Buffer.from(text, 'latin1')),
        specialBytes: '\r\n :;,0123456789abcfxCT\0',
        answer: /^HTTP\/1\.1 \d{3} /,
      })
    },
  },
]
