/** How a line of a kid's output becomes a log record. */

import { EventEmitter } from 'node:events'
import { pino } from 'pino'
import { test } from 'tap'
import { formatRecordLines } from '../../../src/features/monitoring/logs/record-text.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { OutputLine } from '../../../src/parent/kids/kid-output.js'
import { openOnStderr } from '../../../src/parent/reporting/log.js'
import { createOutputLogger, outputLogLine } from '../../../src/parent/reporting/output-record.js'
import { Reporter } from '../../../src/parent/reporting/reporter.js'

/** The JSON that a server logs for the line. */
function logLine(text: string, stream: OutputLine['stream'] = 'stdout', server?: string): string {
  let written = ''
  const serializers = { req: () => 'serialized' }
  const options = { level: 'trace', base: null, timestamp: false, serializers, redact: ['secret'] }
  const logger = createOutputLogger(pino(options, { write: (line: string) => (written = line) }))
  const [level, fields, message] = outputLogLine(3, { stream, text }, server)
  logger[level](fields, message)
  return written
}

const error = { type: 'TypeError', message: 'no cart', stack: 'TypeError: no cart\n    at f' }
const rows: [title: string, line: object, record: object][] = [
  [
    'pino: keeps its level and its error, but not its time and process',
    { level: 20, time: 1, pid: 2, hostname: 'h', err: error, req: { id: 1 }, msg: 'a' },
    { level: 20, err: error, req: { id: 1 }, msg: 'a' },
  ],
  [
    "bunyan: gets at least the stream's level",
    { name: 'b', hostname: 'h', pid: 2, level: 20, msg: 'a', time: 'T', v: 0 },
    { level: 30, name: 'b', app_level: 20, v: 0, msg: 'a' },
  ],
  [
    'winston: its message is also the msg, on one line',
    { level: 'ERROR', message: 'a\nb', time: 12 },
    { level: 50, message: 'a\nb', app_time: 12, msg: 'a\\x0ab' },
  ],
  [
    'Google Cloud: severity is the level',
    { severity: 'CRITICAL', message: 'a', order: 17 },
    { level: 60, severity: 'CRITICAL', message: 'a', order: 17, msg: 'a' },
  ],
  ['Elastic: log.level is the level', { 'log.level': 'warn' }, { level: 40, 'log.level': 'warn' }],
  ['no level', { _aws: { list: [1, null] } }, { level: 30, _aws: { list: [1, null] } }],
  [
    'a level and a msg of another type',
    { level: { toString: 1 }, msg: 7 },
    { level: 30, app_level: { toString: 1 }, app_msg: 7 },
  ],
  [
    "the parent's fields are renamed, without replacing another",
    { kid: 9, app_kid: 8, stream: null, pid: 1 },
    { level: 30, app_app_kid: 9, app_kid: 8, app_stream: null, app_pid: 1 },
  ],
  [
    'names that pino would misread are renamed',
    { constructor: '1}\n{', method: 'GET', headers: {}, socket: 1 },
    { level: 30, app_constructor: '1}\n{', method: 'GET', headers: {}, app_socket: 1 },
  ],
  [
    'control characters are escaped in keys and values',
    { '\x1b[2J': { '\x07': 'a\n\x1b[2J' } },
    { level: 30, '\\x1b[2J': { '\\x07': 'a\n\\x1b[2J' } },
  ],
  ["the user's logger still redacts", { secret: 1 }, { level: 30, secret: '[Redacted]' }],
]
for (const [title, line, record] of rows) {
  test(`JSON output: ${title}`, async (t) => {
    const expected = { msg: '', ...record, kid: 3, stream: 'stdout' }
    t.strictSame(JSON.parse(logLine(JSON.stringify(line))), expected)
  })
}

test('JSON output: a 64-bit integer keeps its digits', async (t) => {
  const fields =
    '"id":9007199254740993,"a":[-1234567890123456789,0.1234567890123456],"s":":1234567890123456789"'
  t.equal(logLine(`{${fields}}`), `{"level":30,${fields},"kid":3,"stream":"stdout","msg":""}\n`)
})

test('JSON output: beside a 64-bit integer, depth, length and the order of keys are kept', async (t) => {
  const id = '{"z":"$1","id":9007199254740993}'
  for (const value of [
    `${'{"a":'.repeat(98)}${id}${'}'.repeat(98)}`,
    `[${Array(300).fill(id).join()}]`,
    `{${Array.from({ length: 300 }, (_, index) => `"k${index}":${id}`).join()}}`,
  ]) {
    const expected = `{"level":30,"a":${value},"kid":3,"stream":"stdout","msg":""}\n`
    t.equal(logLine(`{"a":${value}}`), expected)
  }
})

test("JSON output: cannot override the server's name, and is at least a warning on stderr", async (t) => {
  t.strictSame(JSON.parse(logLine('{"level":"info","name":"app"}', 'stderr', 'shop')), {
    level: 40,
    app_level: 'info',
    app_name: 'app',
    kid: 3,
    stream: 'stderr',
    msg: '',
  })
})

test('JSON output: a line that is not a JSON object, or is nested too deeply, is logged as text', async (t) => {
  const deep = `{"a":${'['.repeat(100)}${']'.repeat(100)}}`
  for (const msg of ['100 %s', '{ a: 1 }', '{"level":', '[1]', deep]) {
    t.strictSame(JSON.parse(logLine(msg)), { level: 30, kid: 3, stream: 'stdout', msg })
  }
})

test("the output logger follows the level of the server's logger", async (t) => {
  const logger = pino({ level: 'info' }, { write: () => {} })
  const outputLogger = createOutputLogger(logger)
  logger.level = 'error'
  t.notOk(outputLogger.isLevelEnabled('warn'))
})

test("hostname: preforkd's log keeps the string of a pino or bunyan record", async (t) => {
  for (const [record, expected] of [
    [{ level: 30, hostname: 'h' }, { hostname: 'h' }],
    [
      { hostname: 'h', level: 50, v: 0 },
      { hostname: 'h', v: 0 },
    ],
    [{ level: 30, hostname: { a: 1 } }, {}],
    [{ level: 'info', hostname: 'h' }, { app_hostname: 'h' }],
  ]) {
    const text = JSON.stringify(record)
    const [, fields] = outputLogLine(3, { stream: 'stdout', text }, undefined, false, true)
    t.strictSame(fields, { ...expected, kid: 3, stream: 'stdout' }, text)
  }
})

test('hostname: the text view hides it', async (t) => {
  const record = { kid: 3, stream: 'stdout', hostname: 'h', msg: 'a' }
  t.strictSame(formatRecordLines(record, { colors: 'strip', hasServerName: false }), ['kid 3 | a'])
})

test("Reporter: a user's logger gets neither a second hostname nor a hint at logLevel", async (t) => {
  const lines: string[] = []
  const log = pino(
    { base: { hostname: 'own' }, timestamp: false },
    { write: (line) => lines.push(line) },
  )
  const options = parseOptions({ kid: 'kid', log })
  const reporter = new Reporter(new EventEmitter(), options, openOnStderr)
  for (const level of [20, 30])
    reporter.writeOutput(
      3,
      { stream: 'stdout', text: `{"level":${level},"hostname":"h"}` },
      options,
    )
  t.strictSame(lines, ['{"level":30,"hostname":"own","kid":3,"stream":"stdout","msg":""}\n'])
})

test("Reporter: a user's logger without trace and fatal gets those lines at debug and error", async (t) => {
  const levels: number[] = []
  const customLevels = { debug: 1, info: 2, warn: 3, error: 4 }
  const log = pino(
    { customLevels, useOnlyCustomLevels: true, level: 'debug' },
    { write: (line) => levels.push(JSON.parse(line).level) },
  )
  const options = parseOptions({ kid: 'kid', log } as never)
  const reporter = new Reporter(new EventEmitter(), options, openOnStderr)
  for (const level of [10, 20, 30, 40, 50, 60])
    reporter.writeOutput(3, { stream: 'stdout', text: `{"level":${level}}` }, options)
  t.strictSame(levels, [1, 1, 2, 3, 4, 4])
})
