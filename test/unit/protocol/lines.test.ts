/** Tests protocol lines: round trips, strict parsing, and the error messages for invalid lines. */

import assert from 'node:assert/strict'
import t from 'tap'
import { InternalError } from '../../../src/common/errors.js'
import { type Command, formatCommand, parseCommand } from '../../../src/protocol/commands.js'
import {
  MAX_CONNECTION_COUNT,
  MAX_LINE_BYTES,
  MAX_SEQ,
  PARKED_SEQ,
} from '../../../src/protocol/limits.js'
import { formatStatus, parseStatus, type Status } from '../../../src/protocol/statuses.js'
import fc from '../../support/harness/fast-check.js'
import { damaged, fuzzRuns, isPlainLine } from '../../support/harness/hostile-input.js'

const withoutNewline = (line: string): string => line.slice(0, -1)

const arbitrarySeq = fc.oneof(
  fc.nat({ max: 100_000 }),
  fc.maxSafeNat(),
  fc.constantFrom(0, MAX_SEQ),
)
/** For lines in which order 0 is not allowed. */
const orderSeq = arbitrarySeq.map((number) => Math.max(1, number))
const countFromZero = fc.oneof(fc.nat({ max: 10 }), fc.nat({ max: MAX_CONNECTION_COUNT }))
const countFromOne = fc.oneof(
  fc.integer({ min: 1, max: 10 }),
  fc.integer({ min: 1, max: MAX_CONNECTION_COUNT }),
)
const arbitraryTrue = fc.constant(true)
const arbitraryErrno = fc.stringMatching(/^E[A-Z0-9]{1,15}$/)
/** Printable text that fits after any prefix. */
const arbitraryText = fc.stringMatching(/^[!-~][ -~]{0,36}$/)

/** Generates plain objects, like those that the parsers return. */
const arbitraryRecord = <T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> =>
  fc.record(model, { noNullPrototype: true }) as fc.Arbitrary<T>

const arbitraryStatus: fc.Arbitrary<Status> = fc.oneof(
  fc.record(
    {
      type: fc.constant('idle'),
      slots: countFromOne,
      next: arbitraryTrue,
      clients: arbitraryTrue,
      pings: arbitraryTrue,
      more: arbitraryTrue,
    },
    { requiredKeys: ['type', 'slots'], noNullPrototype: true },
  ),
  arbitraryRecord({ type: fc.constant('pong') }),
  arbitraryRecord({ type: fc.constant('accepted'), seq: arbitrarySeq, count: countFromZero }),
  arbitraryRecord({
    type: fc.constant('failed'),
    seq: arbitrarySeq,
    count: countFromZero,
    code: arbitraryErrno,
  }),
  arbitraryRecord({ type: fc.constantFrom('done', 'cut'), seq: arbitrarySeq, count: countFromOne }),
  arbitraryRecord({
    type: fc.constantFrom('park', 'resume', 'skip'),
    seq: orderSeq,
    count: countFromOne,
  }),
  arbitraryRecord({ type: fc.constant('waiting'), count: countFromZero }),
  arbitraryRecord({ type: fc.constant('leaving'), reason: arbitraryText }),
  arbitraryRecord({ type: fc.constant('shutdown'), graceful: fc.boolean() }),
  arbitraryRecord({ type: fc.constant('label'), seq: arbitrarySeq, text: arbitraryText }),
  arbitraryRecord({ type: fc.constant('detach'), seq: arbitrarySeq, count: countFromOne }),
  arbitraryRecord({ type: fc.constant('ended'), count: countFromOne }),
  arbitraryRecord({ type: fc.constant('detached'), id: arbitrarySeq, text: arbitraryText }),
  arbitraryRecord({ type: fc.constant('client'), seq: arbitrarySeq, text: arbitraryText }),
  arbitraryRecord({ type: fc.constantFrom('reported', 'queued'), count: countFromZero }),
  arbitraryRecord({ type: fc.constantFrom('abandoned', 'adopted'), count: countFromOne }),
  arbitraryRecord({
    type: fc.constant('overload'),
    level: fc.constantFrom('off', 'on', 'grow', 'writes'),
  }),
  arbitraryRecord({ type: fc.constant('queues'), listener: countFromZero }),
  arbitraryRecord({ type: fc.constant('failure') }),
  arbitraryRecord({ type: fc.constant('sessions'), isInUse: fc.boolean() }),
) as fc.Arbitrary<Status>

/** The commands without arguments. */
const bareCommands = [
  ...(['leave', 'pressure', 'ping', 'report', 'room'] as const),
  ...(['unpark', 'closing', 'rebalance', 'retire', 'lifo', 'fifo'] as const),
]

const termsFields = {
  type: fc.constant('terms' as const),
  isStopping: fc.boolean(),
  isInterrupted: fc.boolean(),
  isExitAwaited: fc.boolean(),
  isExpedited: fc.boolean(),
}

const arbitraryCommand = fc.oneof(
  arbitraryRecord({
    type: fc.constantFrom('accept' as const, 'next' as const, 'queue' as const),
    seq: arbitrarySeq,
    listener: countFromZero,
    count: countFromOne,
  }),
  arbitraryRecord(termsFields),
  arbitraryRecord({
    ...termsFields,
    deadline: arbitraryRecord({ at: arbitrarySeq, timeoutMs: arbitrarySeq }),
  }),
  ...bareCommands.map((type) => arbitraryRecord({ type: fc.constant(type) })),
)

/**
 * A valid line with some characters replaced, inserted or dropped, as a buggy kid might write it.
 */
function arbitraryMutatedLine(line: fc.Arbitrary<string>): fc.Arbitrary<string> {
  const char = fc.constantFrom(...' 0123456789-+.eE_\0\t\r\nxé')
  const edit = fc.record({
    at: fc.nat({ max: MAX_LINE_BYTES }),
    drop: fc.nat({ max: 2 }),
    put: char,
  })
  return fc
    .tuple(line, fc.array(edit, { maxLength: 3 }))
    .map(([good, edits]) =>
      edits.reduce(
        (now, { at, drop, put }) =>
          now.slice(0, at) + (drop === 2 ? '' : put) + now.slice(at + (drop > 0 ? 1 : 0)),
        good,
      ),
    )
}

t.test('formatStatus: writes every status as documented', async (t) => {
  t.equal(formatStatus({ type: 'idle', slots: 8 }), 'idle 8\n')
  t.equal(formatStatus({ type: 'idle', slots: 8, next: true }), 'idle 8 next\n')
  t.equal(formatStatus({ type: 'idle', slots: 8, clients: true }), 'idle 8 clients\n')
  t.equal(
    formatStatus({ type: 'idle', slots: 8, next: true, clients: true }),
    'idle 8 next clients\n',
  )
  t.equal(formatStatus({ type: 'idle', slots: 8, pings: true }), 'idle 8 pings\n')
  t.equal(formatStatus({ type: 'idle', slots: 8, more: true }), 'idle 8 more\n')
  t.equal(formatStatus({ type: 'pong' }), 'pong\n')
  t.equal(formatStatus({ type: 'client', seq: 17, text: '127.0.0.1:9' }), 'client 17 127.0.0.1:9\n')
  t.equal(formatStatus({ type: 'accepted', seq: 17, count: 0 }), 'accepted 17 0\n')
  t.equal(
    formatStatus({ type: 'failed', seq: 17, count: 2, code: 'EMFILE' }),
    'failed 17 2 EMFILE\n',
  )
  t.equal(formatStatus({ type: 'done', seq: 17, count: 3 }), 'done 17 3\n')
  for (const statusType of ['cut', 'skip', 'park', 'resume', 'detach'] as const) {
    t.equal(formatStatus({ type: statusType, seq: 17, count: 3 }), `${statusType} 17 3\n`)
  }
  t.equal(formatStatus({ type: 'done', seq: PARKED_SEQ, count: 2 }), 'done 0 2\n')
  t.equal(formatStatus({ type: 'waiting', count: 0 }), 'waiting 0\n')
  t.equal(formatStatus({ type: 'leaving', reason: 'served its time' }), 'leaving served its time\n')
  t.equal(formatStatus({ type: 'shutdown', graceful: true }), 'shutdown graceful\n')
  t.equal(formatStatus({ type: 'shutdown', graceful: false }), 'shutdown now\n')
  t.equal(formatStatus({ type: 'label', seq: 17, text: 'GET /' }), 'label 17 GET /\n')
})

t.test('formatCommand: writes every command as documented', async (t) => {
  const order = { seq: 17, listener: 0, count: 3 }
  t.equal(formatCommand({ type: 'accept', ...order }), 'accept 17 0 3\n')
  t.equal(formatCommand({ type: 'next', ...order }), 'next 17 0 3\n')
  for (const type of bareCommands) t.equal(formatCommand({ type }), `${type}\n`)
})

t.test('protocol lines: round-trip, and stay within the maximum length', async () => {
  fc.assert(
    fc.property(arbitraryStatus, arbitraryCommand, (sentStatus, sentCommand) => {
      const [up, down] = [formatStatus(sentStatus), formatCommand(sentCommand)]
      assert.ok(up.length <= MAX_LINE_BYTES && down.length <= MAX_LINE_BYTES)
      assert.deepEqual(
        [parseStatus(withoutNewline(up)), parseCommand(withoutNewline(down))],
        [sentStatus, sentCommand],
      )
    }),
    { numRuns: 1_000 },
  )
})

const invalidLabelMessage = 'is not "label SEQ TEXT" in printable ASCII'
const invalidLeavingMessage = 'is not "leaving REASON" in printable ASCII'

/** Each error message, with the invalid statuses that cause it. */
const invalidStatuses: Readonly<Record<string, readonly string[]>> = {
  'is not a valid protocol line': [
    '',
    'idle',
    'IDLE 1',
    ' idle 1',
    'ready 1',
    'shutdown',
    'shutdown later',
    'shutdown now ',
    'accept 1 0 1',
    'next 1 0 1',
    'waiting',
    'parked 1 1',
    'unpark',
    'room',
  ],
  'is not "idle SLOTS" with SLOTS at least 1': [
    'idle ',
    'idle 0',
    'idle 65536',
    'idle 1 ',
    'idle  1',
    'idle 01',
    'idle +1',
    'idle -1',
    'idle 1.0',
    'idle 1e3',
    'idle 1 2',
    'idle 1 next ',
    'idle 1  next',
    'idle 0 next',
  ],
  'is not "accepted SEQ N"': [
    'accepted 1',
    'accepted 1 ',
    'accepted 1 65536',
    'accepted 00 1',
    'accepted 1 00',
    'accepted 1  1',
    'accepted  1 1',
    'accepted 1 1 1',
    `accepted ${2 ** 53} 1`,
    'accepted 9007199254740993 1',
    'accepted 10000000000000000 1',
    'accepted 99999999999999999999999 1',
    'accepted 1 x',
  ],
  'is not "done SEQ N" with N at least 1': ['done 1 0', 'done 1', 'done x 1', 'done 1 1 '],
  'is not "cut SEQ N" with N at least 1': ['cut 1 0', 'cut 0 0', 'cut 1', 'cut  1 1', 'cut 1 1 1'],
  'is not "skip SEQ N" with N at least 1': ['skip 0 0', 'skip 1 0', 'skip 1 65536'],
  'is not "abandoned N" with N at least 1': ['abandoned 0', 'abandoned 65536', 'abandoned x'],
  'is not "queued N"': ['queued -1', 'queued 65536', 'queued 1 '],
  'is not "queues LISTENER"': ['queues x', 'queues 65536', 'queues 0 1'],
  'is not "overload" with off, on, grow or writes': ['overload ', 'overload ON', 'overload on '],
  'is not "park SEQ N" with SEQ and N at least 1': ['park 0 1', 'park 1 0', 'park 1', 'park -1 1'],
  'is not "resume SEQ N" with SEQ and N at least 1': [
    'resume 0 1',
    'resume 1 0',
    'resume 1 1 ',
    'resume 01 1',
    'resume 9007199254740992 1',
  ],
  'is not "waiting N"': ['waiting ', 'waiting -1', 'waiting 00', 'waiting 65536', 'waiting 1 1'],
  'is not "failed SEQ N ERRNO"': [
    'failed 1 0',
    'failed 1 0 ',
    'failed 1 0 emfile',
    'failed 1 0 E',
    'failed 1 0 EMFILE ',
    'failed 1 0  EMFILE',
    'failed 1 0 EABCDEFGHIJKLMNOP',
    'failed 1 x EMFILE',
    'failed x 0 EMFILE',
    'failed 01 0 EMFILE',
    'failed 1 00 EMFILE',
  ],
  'is not "detached ID TEXT" in printable ASCII': ['detached 1', 'detached 01 x', 'detached x y'],
  'is not "client SEQ TEXT" in printable ASCII': ['client 1', 'client 01 x'],
  'is not "ended N" with N at least 1': ['ended 0'],
  'is not "adopted N" with N at least 1': ['adopted 0'],
  [invalidLeavingMessage]: ['leaving ', 'leaving  x'],
  [invalidLabelMessage]: ['label 1', 'label 1 ', 'label 1  x', 'label x y'],
}

t.test('parseStatus: rejects an invalid line with a message that is safe to log', async (t) => {
  for (const [why, lines] of Object.entries(invalidStatuses)) {
    for (const line of lines) t.equal(parseStatus(line), `"${line}" ${why}`)
  }
  t.equal(
    parseStatus('leaving \x1b[2J\x7f\xe9'),
    `"leaving \\x1b[2J\\x7f\\xe9" ${invalidLeavingMessage}`,
  )
  t.equal(parseStatus('label 1 "\\\u2028'), `"label 1 \\"\\\\\\u2028" ${invalidLabelMessage}`)
  t.equal(parseStatus('\xff\u0100'), '"\\xff\\u0100" is not a valid protocol line')
  const longestLine = 'x'.repeat(MAX_LINE_BYTES - 1)
  t.equal(parseStatus(longestLine), `"${longestLine}" is not a valid protocol line`)
  t.equal(
    parseStatus(`leaving ${'x'.repeat(MAX_LINE_BYTES - 8)}`),
    `"leaving ${'x'.repeat(MAX_LINE_BYTES - 12)}..." is not a line of at most 64 bytes`,
  )
})

t.test('parseCommand: returns `unknown` for an unknown or malformed command', async (t) => {
  for (const line of [
    '',
    'leave now',
    'Leave',
    'pressure ',
    'reload',
    'room 1',
    'rooms',
    'unpark 1',
    ' unpark',
    'park 1 1',
    'resume 1 1',
    'waiting 1',
    'idle 1',
    'accept',
    'accept 1 0',
    'accept 1 0 0',
    'accept 1 0 1 1',
    'accept 1 0 1 ',
    'accept  1 0 1',
    'accept 01 0 1',
    'accept 1 65536 1',
    'accept 1 0 65536',
    'accept x 0 1',
    'next 1 0',
    'next  1 0 1',
    'next',
    'accept 1 x 1',
    'accept 1 00 1',
    'other 1 0 1',
    'accept 1/ 0 1',
    'accept 1: 0 1',
    'terms',
    'terms 100',
    'terms 10001',
    'terms 1002',
    'terms 1000 ',
    'terms 1000 5',
    'terms 1000 5 6 7',
  ]) {
    t.strictSame(parseCommand(line), { type: 'unknown' }, line)
  }
})

t.test('protocol lines: a mutated line is either rejected or canonical', async (t) => {
  let acceptedCount = 0
  fc.assert(
    fc.property(
      arbitraryMutatedLine(arbitraryStatus.map((sent) => withoutNewline(formatStatus(sent)))),
      (line) => {
        const parsedStatus = parseStatus(line)
        if (typeof parsedStatus === 'string') return /^[ -~]{1,400}$/.test(parsedStatus)
        acceptedCount++
        return withoutNewline(formatStatus(parsedStatus)) === line
      },
    ),
    { numRuns: 5_000 },
  )
  fc.assert(
    fc.property(
      arbitraryMutatedLine(arbitraryCommand.map((sent) => withoutNewline(formatCommand(sent)))),
      (line) => {
        const parsedCommand = parseCommand(line)
        return (
          parsedCommand.type === 'unknown' || withoutNewline(formatCommand(parsedCommand)) === line
        )
      },
    ),
    { numRuns: 5_000 },
  )
  t.ok(acceptedCount > 500, 'enough mutated lines were valid')
})

t.test('status lines: hostile bytes give a status or an error that is safe to log', async () => {
  const lines = damaged(arbitraryStatus.map((sent) => Buffer.from(formatStatus(sent).trimEnd())))
  fc.assert(
    fc.property(lines, fc.constantFrom('latin1' as const, 'utf8' as const), (bytes, encoding) => {
      const parsed = parseStatus(bytes.toString(encoding))
      return Object.values(typeof parsed === 'string' ? { parsed } : parsed).every((value) =>
        typeof value === 'number' ? Number.isSafeInteger(value) : isPlainLine(`${value}`),
      )
    }),
    { numRuns: fuzzRuns },
  )
})

t.test('formatStatus: makes any reason or label fit into a line', async (t) => {
  t.equal(formatStatus({ type: 'leaving', reason: '' }), 'leaving -\n')
  t.equal(formatStatus({ type: 'leaving', reason: '  a\nb\té😀  c' }), 'leaving a?b???  c\n')
  t.equal(formatStatus({ type: 'leaving', reason: 'x'.repeat(500) }), `leaving ${'x'.repeat(55)}\n`)
  t.equal(
    formatStatus({ type: 'label', seq: MAX_SEQ, text: 'x'.repeat(500) }),
    `label ${MAX_SEQ} ${'x'.repeat(40)}\n`,
  )
  t.equal(formatStatus({ type: 'label', seq: 1, text: ' \n ' }), 'label 1 -\n')
  fc.assert(
    fc.property(arbitrarySeq, fc.string({ unit: 'binary', maxLength: 100 }), (seq, free) => {
      for (const line of [
        formatStatus({ type: 'label', seq, text: free }),
        formatStatus({ type: 'leaving', reason: free }),
      ]) {
        const parsedStatus = parseStatus(withoutNewline(line))
        if (typeof parsedStatus === 'string' || formatStatus(parsedStatus) !== line) return false
      }
      return true
    }),
  )
})

t.test('formatStatus: an errno without a valid name becomes EUNKNOWN', async (t) => {
  for (const code of ['UNKNOWN', '', 'EMFILE\n', 'Unknown system error -999']) {
    t.equal(formatStatus({ type: 'failed', seq: 1, count: 0, code }), 'failed 1 0 EUNKNOWN\n')
  }
})

t.test('protocol lines: formatting an out-of-range number throws InternalError', async (t) => {
  const order = { type: 'accept', seq: 1, listener: 0, count: 1 }
  for (const [good, field, min, max] of [
    [order, 'seq', 0, MAX_SEQ],
    [order, 'listener', 0, MAX_CONNECTION_COUNT],
    [order, 'count', 1, MAX_CONNECTION_COUNT],
    [{ type: 'idle' }, 'slots', 1, MAX_CONNECTION_COUNT],
    [{ type: 'accepted', seq: 1 }, 'count', 0, MAX_CONNECTION_COUNT],
    [{ type: 'failed', seq: 1, code: 'EIO' }, 'count', 0, MAX_CONNECTION_COUNT],
    [{ type: 'done', seq: 1 }, 'count', 1, MAX_CONNECTION_COUNT],
    [{ type: 'park', count: 1 }, 'seq', 0, MAX_SEQ],
    [{ type: 'waiting' }, 'count', 0, MAX_CONNECTION_COUNT],
    [{ type: 'label', text: '' }, 'seq', 0, MAX_SEQ],
  ] as const) {
    const format = good === order ? formatCommand : formatStatus
    for (const value of [min - 1, max + 1, 1.5, Number.NaN]) {
      const message = `${value} in a protocol line is outside the range ${min} to ${max}`
      t.throws(() => format({ ...good, [field]: value } as never), new InternalError(message))
    }
  }
})

t.test('protocol lines: every field may have its lowest and its highest value', async (t) => {
  const statuses = [
    'accepted 0 0',
    'failed 0 0 EIO',
    'skip 0 1',
    'detach 0 1',
    'park 1 1',
    'idle 1',
  ]
  statuses.push('detached 0 x', 'label 0 x', 'queues 0', 'queued 0', 'ended 1', 'adopted 1')
  for (const line of [...statuses, `done ${MAX_SEQ} ${MAX_CONNECTION_COUNT}`]) {
    t.equal(formatStatus(parseStatus(line) as Status), `${line}\n`)
  }
  for (const line of [
    'queue 0 0 1',
    `accept ${MAX_SEQ} ${MAX_CONNECTION_COUNT} ${MAX_CONNECTION_COUNT}`,
  ]) {
    t.equal(formatCommand(parseCommand(line) as Command), `${line}\n`)
  }
})
