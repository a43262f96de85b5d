/** Group E: malformed SCGI and HTTP requests, sent to real kids. */

import assert from 'node:assert/strict'
import type { PreforkerOptions } from 'preforkd'
import { chunked, malformed } from '../../features/http/malformed.js'
import { badRequests, request } from '../../features/scgi/requests.js'
import { fixture } from '../../harness/started.js'
import type { Bed } from '../bed.js'
import { web } from '../kids.js'
import { exchange, inTurns } from '../raw.js'
import { ownTimeouts, sameKids } from '../reasons.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { spoil } from '../spoil.js'
import { weighable, weightOf } from '../usage.js'

/** The number of fuzzed requests in a run. */
const spoilt = 5_000
/**
 * The average heap growth that a request may cause in a kid. It is not 0, because compiled code
 * still grows.
 */
const mayStay = 500

/** Starts a server with two kids that does not speak the fault handler's protocol. */
async function serve(bed: Bed, options: PreforkerOptions): Promise<Server> {
  const usual = { kids: 2, slots: 4, logLevel: 'info', nodeArgs: weighable } as const
  return bed.serve(
    { ...usual, ...options },
    { outOfService: true, env: { FAULTS_WEIGHTS: bed.directory } },
  )
}

interface Spoiling {
  readonly good: readonly Buffer[]
  readonly telling: string
  /** The pattern that every non-empty response must match. */
  readonly answer: RegExp
}

/**
 * Sends thousands of fuzzed requests. None may time out, and the kids must survive without leaking
 * memory.
 */
async function manySpoilt(bed: Bed, server: Server, spoiling: Spoiling): Promise<void> {
  const { kids } = server
  const telling = Buffer.from(spoiling.telling, 'latin1')
  const send = async () => {
    const good = spoiling.good[Math.floor(bed.random() * spoiling.good.length)] as Buffer
    const bytes = spoil(good, telling, bed.random)
    const { text, result } = await exchange(server.address(), bytes)
    const shown = JSON.stringify(bytes.toString('latin1').slice(0, 500))
    assert.notEqual(result, 'timeout', `timeout for ${shown}`)
    if (text !== '') assert.match(text, spoiling.answer, `the answer to ${shown}`)
  }
  const half = spoilt / 2
  const weightAfterHalf = async () => {
    await inTurns(half, 16, send)
    await server.hasKept(kids)
    const weights = await Promise.all(kids.map((kid) => weightOf(kid, bed.directory)))
    return weights.reduce((sum, weight) => sum + weight)
  }
  // Exclude the one-time costs of the first requests.
  const warm = await weightAfterHalf()
  const stays = Math.round(((await weightAfterHalf()) - warm) / half)
  assert.ok(stays <= mayStay, `each request leaked ${stays} bytes in a kid`)
}

const scgi = { handler: fixture('handlers/speaks-scgi.js'), protocol: 'scgi' } as const
const http = { handler: web, protocol: 'http' } as const
const goodHttp = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'

export const badHttpAndScgi: readonly Row[] = [
  {
    number: 60,
    group: 'E',
    part: 'known cases',
    fault: 'malformed SCGI requests',
    inject: `${badRequests.length} requests: no colon, wrong lengths, duplicate names`,
    quick: true,
    without: { ...sameKids, program: 'programs do not support SCGI' },
    async run(bed) {
      const server = await serve(bed, scgi)
      const { kids } = server
      await inTurns(badRequests.length, 8, async (i) => {
        const { title = '', bytes = Buffer.of() } = badRequests[i] ?? {}
        const { text, result } = await exchange(server.address(), bytes, { half: false })
        assert.match(text, /^Status: 400 /, title)
        assert.equal(result, 'ok', title)
      })
      const good = await exchange(server.address(), request('', { REQUEST_URI: '/pid' }))
      assert.match(good.text, /^Status: 200 /)
      await server.hasKept(kids)
    },
  },
  {
    number: 60,
    group: 'E',
    part: 'fuzzed',
    fault: 'malformed SCGI requests',
    inject: `${spoilt} valid and invalid requests with bytes changed, inserted, removed and duplicated`,
    without: { ...sameKids, program: 'programs do not support SCGI' },
    async run(bed) {
      const server = await serve(bed, { ...scgi, headersTimeout: '5s' })
      const good = [request('', { REQUEST_URI: '/pid' }), request('body', { REQUEST_URI: '/hash' })]
      await manySpoilt(bed, server, {
        good: [...good, ...badRequests.map(({ bytes }) => bytes)],
        telling: '\0,:0123456789-A',
        answer: /^(Status: \d{3} |Content-Type: )/,
      })
    },
  },
  {
    number: 61,
    group: 'E',
    part: 'known cases',
    fault: 'malformed HTTP requests and request smuggling',
    inject: `${Object.keys(malformed).length} requests: two lengths, bare line feeds, endless chunks and headers`,
    quick: true,
    without: sameKids,
    async run(bed) {
      const server = await serve(bed, http)
      const { kids } = server
      for (const [name, [status, bytes]] of Object.entries(malformed)) {
        const { text, result } = await exchange(server.address(), bytes, { half: false })
        assert.notEqual(result, 'timeout', `${name}: the connection is closed`)
        const statuses = [...text.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, code]) => Number(code))
        // Data that is still in flight when the server closes can turn the error response into an
        // RST. Over TLS, Node.js itself sends no error response.
        if ((result === 'reset' || server.launch.secure) && statuses.length === 0) continue
        assert.deepEqual(statuses, status === 0 ? [] : [status], name)
      }
      assert.match((await exchange(server.address(), goodHttp)).text, /^HTTP\/1\.1 200 /)
      await server.hasKept(kids)
    },
  },
  {
    number: 61,
    group: 'E',
    part: 'fuzzed',
    fault: 'malformed HTTP requests and request smuggling',
    inject: `${spoilt} valid and invalid requests with bytes changed, inserted, removed and duplicated`,
    without: { ...sameKids, ...ownTimeouts },
    async run(bed) {
      const server = await serve(bed, { ...http, headersTimeout: '5s', requestTimeout: '5s' })
      const bad = Object.values(malformed).map(([, bytes]) => bytes)
      const good = [goodHttp, chunked('4\r\nfour\r\n0\r\n\r\n'), ...bad]
      await manySpoilt(bed, server, {
        good: good.filter((text) => text.length < 1_000).map((text) => Buffer.from(text, 'latin1')),
        telling: '\r\n :;,0123456789abcfxCT\0',
        answer: /^HTTP\/1\.1 \d{3} /,
      })
    },
  },
]
