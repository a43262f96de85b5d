/** Crosses the styles of handlers with the habits of clients, on real sockets in simulated time. */

import type { Socket } from 'node:net'
import timers from 'node:timers'
import { type Test, test } from 'tap'
import { TcpConnection } from '../../../../../src/features/serving/handlers/tcp-connection.js'
import { createLossWarner } from '../../../../../src/features/serving/sockets/lost-response.js'
import type { Handler } from '../../../../../src/kid/runtime/handler/handler.js'
import { slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { acceptConnection } from '../../../system/sockets.js'
import { createLoggingKid } from './fakes.js'
import { styles, wholeAnswer } from './styles.js'

const request = 'request\n'
const stepMs = 50
/** 45 s in all. Most happens in the first second. */
const steps: number[] = [...Array(20).fill(stepMs), ...Array(88).fill(500)]
const noop = () => {}

interface Column {
  readonly start: (client: Socket) => unknown
  /** Runs one step later, in the middle of a slow answer. */
  readonly leave?: (client: Socket) => unknown
  readonly expectsFirstByte?: boolean
}

const columns: Record<string, Column> = {
  waits: { start: (client) => client.write(request) },
  'half-closes': { start: (client) => client.end(request) },
  'leaves early': { start: (client) => client.write(request), leave: (client) => client.destroy() },
  resets: { start: (client) => client.write(request), leave: (client) => client.resetAndDestroy() },
  'only connects': { start: (client) => client.destroy() },
  'only connects, with firstByteTimeout': {
    start: (client) => client.destroy(),
    expectsFirstByte: true,
  },
}

/*
 * A cell has the whole seconds until the slot is free, or `held`. Before them:
 * - `whole`: the client got the whole answer.
 * - `warns`: the log says that a response was lost.
 * - `open`: the socket is still open at the end. With a client that waits, the handler waits for it
 *   too, as under plain Node.js.
 */
// biome-ignore format: a table
const table: Record<keyof typeof styles, string[]> = {
  //                      waits              half-closes leaves      resets     connects   + timeout
  'end at once':         ['whole 0',         'whole 0',  'whole 0',  'whole 0', '0',       '0'],
  'await data':          ['whole 0',         'whole 0',  'whole 0',  'whole 0', '5',       '0'],
  'work, await data':    ['whole 0',         'whole 0',  '0',        '32',      '5',       '0'],
  'await end':           ['open held',       'whole 0',  '0',        '0',       '0',       '0'],
  'await close':         ['whole open held', 'whole 0',  'whole 0',  'whole 0', '0',       '0'],
  'await finished':      ['whole open held', 'whole 0',  'whole 0',  'whole 0', '0',       '0'],
  'close listener':      ['open held',       'warns 0',  'warns 0',  '0',       'warns 0', 'warns 0'],
  'callback ends':       ['whole 0',         'warns 0',  'warns 0',  '0',       'warns 0', 'warns 0'],
  'callback writes':     ['whole open held', 'warns 0',  'warns 0',  '0',       'warns 0', 'warns 0'],
  'callback pipes':      ['whole 0',         'warns 0',  'warns 0',  '0',       'warns 0', 'warns 0'],
  'end listener pipes':  ['open held',       'whole 0',  '0',        '0',       '0',       '0'],
  'text()':              ['open held',       'warns 0',  'warns 0',  '0',       'warns 0', 'warns 0'],
  'for await, break':    ['warns 0',         'warns 0',  'warns 0',  'warns 0', 'warns 0', 'warns 0'],
  'for await, unsent':   ['warns 0',         'warns 0',  'warns 0',  'warns 0', '0',       '0'],
  'iterator()':          ['whole 0',         'whole 0',  'whole 0',  'whole 0', '0',       '0'],
  'readline':            ['whole 0',         'whole 0',  'whole 0',  'whole 0', '0',       '0'],
  'pipeline(stream)':    ['whole 0',         'whole 0',  '0',        '0',       '0',       '0'],
  'await end, pipeline': ['open held',       'whole 0',  '0',        '0',       '0',       '0'],
  'pipeline(generator)': ['whole 0',         'warns 0',  'warns 0',  '0',       'warns 0', 'warns 0'],
  'early pipe':          ['whole 0',         'whole 0',  '0',        '0',       '0',       '0'],
  'late pipe':           ['whole 0',         'whole 0',  '0',        '0',       '0',       '0'],
  'early failing pipe':  ['open held',       'warns 32', 'warns 32', '0',       '2',       '2'],
  'early fallback':      ['whole 5',         'whole 5',  '5',        '0',       '2',       '2'],
  'late failing pipe':   ['open held',       'warns 0',  '0',        '0',       '0',       '0'],
  'early quiet feed':    ['whole 40',        'whole 40', '40',       '0',       '2',       '2'],
  'late quiet feed':     ['whole 40',        'whole 0',  '0',        '0',       '0',       '0'],
  'early end: false':    ['whole open held', 'whole 32', '0',        '0',       '0',       '0'],
  'late end: false':     ['whole open held', 'whole 0',  '0',        '0',       '0',       '0'],
  'early trailer':       ['whole 5',         'whole 5',  '2',        '0',       '0',       '0'],
  'long job, trailer':   ['whole 43',        'whole 43', '43',       '0',       '2',       '2'],
  'late trailer':        ['whole 0',         'whole 0',  '0',        '0',       '0',       '0'],
  'late two sources':    ['whole 2',         'whole 0',  '0',        '0',       '0',       '0'],
  'late unpipe':         ['whole open held', 'whole 0',  '0',        '0',       '0',       '0'],
}

async function openCell(
  t: Test,
  handler: Handler,
  { start, leave, expectsFirstByte = false }: Column,
) {
  const { fd, theirs: client } = await acceptConnection(t)
  let answer = ''
  client.on('error', noop).on('data', (data) => {
    answer += data
  })
  let startedAt = 0
  let freeAfterMs: number | undefined
  const release = () => {
    freeAfterMs ??= performance.now() - startedAt
  }
  const { kid, lines } = createLoggingKid({ [slotKey]: { release } } as object)
  const connection = new TcpConnection(fd, kid, {
    handler,
    halfOpen: 'auto',
    logDebug: noop,
    warnOfLoss: createLossWarner(),
    expectsFirstByte,
  })
  return {
    connection,
    start() {
      startedAt = performance.now()
      start(client)
      connection.start({ complete: release, closed: release, clientGone: noop })
      setTimeout(() => leave?.(client), stepMs)
      // Like a kid, which polls a connection that holds a slot from its second tick on.
      const poll = () => freeAfterMs === undefined && connection.onTick()
      setTimeout(() => setInterval(poll, 1_000), 1_000)
    },
    describe: () =>
      [
        answer === wholeAnswer && 'whole',
        lines.some((line) => line.startsWith('warn: a response was lost')) && 'warns',
        !connection.socket.destroyed && 'open',
        freeAfterMs === undefined ? 'held' : `${Math.floor(freeAfterMs / 1_000)}`,
      ]
        .filter(Boolean)
        .join(' '),
  }
}

for (const [index, [habit, column]] of Object.entries(columns).entries()) {
  test(`handler styles: the answer, the warning and the slot of a client that ${habit}`, async (t) => {
    const cells = await Promise.all(
      Object.entries(styles).map(async ([style, handler]) => ({
        style: style as keyof typeof styles,
        ...(await openCell(t, handler, column)),
      })),
    )
    const clock = new FakeClock(t)
    replaceProperties(t, timers, { setInterval })
    for (const cell of cells) cell.start()
    for (const durationMs of steps) {
      await runTurns(10)
      clock.advance(durationMs)
    }
    for (const { style, describe, connection } of cells) {
      t.equal(describe(), table[style][index], style)
      connection.destroy()
    }
    await pollUntil(() => cells.every(({ connection }) => connection.socket.closed))
  })
}

test('handler styles: no client that stays sees its connection end without the answer or a warning', async (t) => {
  for (const [style, [waits, halfCloses]] of Object.entries(table)) {
    t.match(waits, /whole|warns|open/, style)
    t.match(halfCloses, /^(whole|warns) \d+$/, style)
  }
})

test('createLossWarner: logs each cause once, with its remedy', async (t) => {
  const { kid, lines } = createLoggingKid()
  const warn = createLossWarner()
  for (const cause of ['auto', 'auto', 'iterator', 'auto'] as const) warn(kid, cause)
  t.match(lines.join('\n'), /^warn: .*allowHalfOpen: 'on'.*\nwarn: .*destroyOnReturn: false.*$/)
})
