/** SCGI for blocking handlers: the body, the buffered response, and the error responses. */

import t from 'tap'
import {
  ConnectionError,
  ConnectionTimeout,
} from '../../../../../src/features/serving/blocking/errors.js'
import {
  type BlockingProduce,
  createBlockingScgiHandler,
  produceCgiLike,
} from '../../../../../src/features/serving/blocking/scgi.js'
import { type ScgiOptions, scgiLimits } from '../../../../../src/features/serving/scgi/limits.js'
import { FakeWorld } from '../../../kid/runtime/loop/fake-world.js'
import { createLoggingKid, withFakeClock } from '../handlers/fakes.js'
import { ScriptedConnection } from './scripted-connection.js'

function headerFor(bodySize: number): string {
  const fields = `CONTENT_LENGTH\0${bodySize}\0SCGI\x001\0`
  return `${fields.length}:${fields},`
}

const header = headerFor(0)

/** Serves one request. `code` is that of the client error which the handler has passed on. */
async function serve(
  chunks: readonly (string | Error)[],
  produce: BlockingProduce,
  limits: ScgiOptions = {},
  world = new FakeWorld(),
) {
  const connection = new ScriptedConnection(chunks)
  const { kid, lines } = createLoggingKid()
  const handler = createBlockingScgiHandler(produce, scgiLimits(limits))
  let code: string | undefined
  try {
    await withFakeClock(world, () => handler(connection.asConnection, kid))
  } catch (error) {
    code = (error as ConnectionError).code
  }
  return { ...connection, lines, code }
}

t.test('blocking SCGI: the body can be read in any pieces, and never beyond its end', async (t) => {
  const table = [
    [[`${headerFor(6)}abcdefEXTRA`], [2, 9, 1], ['ab', 'cdef', '']],
    [
      [`${headerFor(6)}a`, 'bc', 'defEXTRA'],
      [2, 2, undefined],
      ['ab', 'cd', 'ef'],
    ],
    [[headerFor(6).slice(0, 5), headerFor(6).slice(5), 'abc', 'def'], [undefined], ['abcdef']],
    [[`${headerFor(6)}ab`, new Error('read too early')], [2], ['ab']],
  ] as const
  for (const [chunks, sizes, pieces] of table) {
    const { writes } = await serve(chunks, (_, __, input, output) =>
      output.write(sizes.map((size) => input.read(size)).join('|')),
    )
    t.strictSame(writes, [pieces.join('|')])
  }
})

t.test('blocking SCGI: output is sent at 64 KiB, on flush and at the end', async (t) => {
  const { writes } = await serve([header], async (_, __, ___, output) => {
    output.flush()
    for (const size of [65_535, 1, 1, 1]) output.write(Buffer.alloc(size))
    output.flush()
    await undefined
    output.write('\u00e9nd')
  })
  t.strictSame(
    writes.map(({ length }) => length),
    [65_536, 2, 3],
  )
})

t.test(
  'blocking SCGI: a failure gets an error response, or a reset once one has begun',
  async (t) => {
    const fail = () => JSON.parse('a bug')
    const readBody: BlockingProduce = (_, __, input) => input.read()
    const failAfter =
      (size: number): BlockingProduce =>
      (_, __, ___, output) => {
        output.write(Buffer.alloc(size))
        fail()
      }
    type Row = [string, (string | Error)[], BlockingProduce, string | undefined, string | undefined]
    const table: Row[] = [
      ['an incomplete header', [header.slice(0, 5)], fail, '400', 'ENDED'],
      ['a malformed header', ['GET / HTTP/1.1'], fail, '400', 'MALFORMED'],
      ['a slow header', [new ConnectionTimeout('slow')], fail, '408', 'TIMEOUT'],
      ['a short body', [`${headerFor(6)}abc`], readBody, '400', 'ENDED'],
      ['a rejection', [header], async () => fail(), '500', undefined],
      ['buffered output', [header], failAfter(10), '500', undefined],
      ['sent output', [header], failAfter(65_536), undefined, undefined],
      [
        'a client error later',
        [header],
        () => Promise.reject(new ConnectionError('EPIPE', '')),
        '400',
        'EPIPE',
      ],
    ]
    for (const [title, chunks, produce, status, clientError] of table) {
      const { writes, isReset, lines, code } = await serve(chunks, produce)
      t.strictSame(
        [/^Status: (\d+)/.exec(writes.join(''))?.[1], writes.length, isReset, code, lines],
        [status, 1, !status, clientError, clientError ? [] : ['error: the SCGI handler failed']],
        title,
      )
    }
    const { writes, lines, code } = await serve([], fail)
    t.strictSame([writes, lines, code], [[], [], undefined], 'a health check gets no response')
  },
)

t.test('blocking SCGI: each phase has its own deadline, and computing uses up none', async (t) => {
  for (const [headersTimeout, computeMs, expected] of [
    [100, 50, [100, 300, 700]],
    [900, 50, [300, 300, 700]],
    [100, 999, [100, 300, 700]],
  ] as const) {
    const world = new FakeWorld()
    const produce: BlockingProduce = (_, __, input, output) => {
      world.block(computeMs)
      output.write(input.read())
    }
    const limits = { headersTimeout, requestTimeout: 300, sendTimeout: 700 }
    t.strictSame((await serve([headerFor(1), 'x'], produce, limits, world)).timeouts, expected)
  }
})

t.test('blocking SCGI: output is sent as it was written, whatever kind of bytes', async (t) => {
  const { writes } = await serve([header], (_, __, ___, output) => {
    const buffer = new Uint8Array(2)
    for (const [at, data] of [buffer, buffer.buffer, new Uint16Array(buffer.buffer)].entries()) {
      buffer.fill(0x61 + at)
      output.write(data)
    }
    t.throws(() => output.write(7 as never), TypeError)
  })
  t.strictSame(writes, ['aabbcc'])
})

t.test('blocking SCGI: a handler that returns without any output gives a 500', async (t) => {
  for (const produce of [() => {}, async () => {}]) {
    const { writes, lines } = await serve([header], produce)
    t.match([writes, lines], [[/^Status: 500 /], [/^error: the SCGI handler failed: it returned/]])
  }
})

t.test(
  'blocking SCGI: a response is reset even if the handler ignores a failed send',
  async (t) => {
    const connection = new ScriptedConnection([header])
    connection.writeWhileMoving = () => {
      throw new ConnectionTimeout('slow')
    }
    const handler = createBlockingScgiHandler((_, __, ___, output) => {
      output.write('half')
      t.throws(() => output.flush(), { code: 'TIMEOUT' })
    }, scgiLimits())
    t.throws(() => handler(connection.asConnection, createLoggingKid().kid), { code: 'TIMEOUT' })
    t.ok(connection.isReset)
  },
)

t.test('produceCgiLike: print formats like console.log', async (t) => {
  const produce = produceCgiLike(async (env, bodySize, { stdin, print }) => {
    await undefined
    print('%s of %d:', stdin.read().toString(), bodySize, { version: env.SCGI })
    print()
  })
  const { writes } = await serve([`${headerFor(2)}ab`], produce)
  t.strictSame(writes, ["ab of 2: { version: '1' }\n\n"])
})
