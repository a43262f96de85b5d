/** Properties: no line of a kid or of a log file can crash its reader, or forge another line. */

import { isDeepStrictEqual } from 'node:util'
import { pino } from 'pino'
import { test } from 'tap'
import {
  formatAsJson,
  formatHumanReadable,
  meetsMinLevel,
  parseEntry,
} from '../../../../../src/cli/logs/entries.js'
import { prettyPrint } from '../../../../../src/features/monitoring/logs/pretty-print.js'
import { createOutputLine, type OutputLine } from '../../../../../src/parent/kids/kid-output.js'
import { LastErrorFinder } from '../../../../../src/parent/kids/last-error.js'
import { stripColors } from '../../../../../src/parent/kids/sanitize.js'
import { parseJsonObject } from '../../../../../src/parent/reporting/json-object.js'
import {
  createOutputLogger,
  outputLogLine,
} from '../../../../../src/parent/reporting/output-record.js'
import fc from '../../../../support/harness/fast-check.js'
import {
  damaged,
  fuzzRuns,
  hostileJsonObject,
  hostileText,
  isPlainLine,
} from '../../../../support/harness/hostile-input.js'

const keys = [
  ...'level severity log.level time pid hostname name kid stream msg message'.split(' '),
  ...'err stack type cause method headers socket setHeader app_kid hasOwnProperty'.split(' '),
]
const heads = ['{', '{"level":30,"time":1,', '{"level":"error","time":1,"kid":1,"stream":"stdout",']
const json = fc
  .tuple(fc.constantFrom(...heads), hostileJsonObject(keys))
  .map(([head, object]) => (object === '{}' ? object : head + object.slice(1)))
const toBytes = (text: string) => Buffer.from(text)
const hostileBytes = fc.oneof(
  { weight: 6, arbitrary: json.map(toBytes) },
  { weight: 2, arbitrary: damaged(json.map(toBytes)) },
  { weight: 1, arbitrary: hostileText.map(toBytes) },
)

/** Splits printed text into lines, and checks that none can control a terminal. */
function toPlainLines(text: string): string[] {
  const lines = text.split('\n')
  check(lines.pop() === '' && lines.every(isPlainLine), 'not plain', text)
  return lines
}

function check(condition: boolean, problem: string, text: string): void {
  if (!condition) throw new Error(`${problem}: ${JSON.stringify(text.slice(0, 500))}`)
}

/** A thousand times the usual cost, so that only a runaway fails. */
const maxCpuMicroseconds = 2_000_000

function checkCpuTime(since: NodeJS.CpuUsage): void {
  check(process.cpuUsage(since).user < maxCpuMicroseconds, 'too slow', '')
}

test('kid output: hostile bytes become one log record per line, always attributed to the kid', async (t) => {
  let written = ''
  const write = (text: string) => {
    written = text
  }
  const logger = createOutputLogger(pino({ level: 'trace', base: { pid: 5 } }, { write }))

  const checkLine = (line: OutputLine, hasColors: boolean, name: string | undefined) => {
    const [level, fields, message] = outputLogLine(7, line, name, hasColors)
    logger[level](fields, message)
    check(toPlainLines(written).length === 1, 'not one line', written)
    const record = JSON.parse(written)
    const isOurs =
      record.kid === 7 &&
      record.stream === 'stdout' &&
      record.pid === 5 &&
      record.level === pino.levels.values[level] &&
      Math.abs(record.time - Date.now()) < 3_600_000 &&
      (name === undefined || !('name' in record))
    check(isOurs && isPlainLine(stripColors(record.msg)), 'forged', written)
    const style = { label: '', hasColors: false, hasServerName: false }
    const shown = toPlainLines(formatHumanReadable(parseEntry(written.trimEnd(), 0), style))
    check(
      shown.every((each) => /^[\d-]{10} [\d:]{8} [a-z ]{5} kid 7 \| /.test(each)),
      'logs',
      written,
    )
    const printed = prettyPrint(parseJsonObject(written) ?? {}, hasColors)
    const pretty = toPlainLines(hasColors ? stripColors(printed) : printed)
    check(
      pretty.every((each) => /^[\d:]{8} kid 7 \| /.test(each)),
      'terminal',
      printed,
    )
  }
  const names = fc.constantFrom(undefined, 'shop')
  fc.assert(
    fc.property(hostileBytes, fc.boolean(), names, (bytes, hasColors, name) => {
      const cpuBefore = process.cpuUsage()
      for (const text of bytes.toString().split('\n')) {
        const line = createOutputLine('stdout', text)
        const finder = new LastErrorFinder()
        finder.add(line, 0)
        check(isPlainLine(finder.error?.message ?? ''), 'last error', text)
        checkLine(line, hasColors, name)
      }
      checkCpuTime(cpuBefore)
    }),
    { numRuns: fuzzRuns },
  )
  t.pass(`${fuzzRuns} inputs`)
})

test('logs command: a hostile line of a file is shown as plain text, and as valid JSON', async (t) => {
  fc.assert(
    fc.property(hostileBytes, fc.boolean(), (bytes, hasServerName) => {
      const cpuBefore = process.cpuUsage()
      for (const line of bytes.toString().split('\n')) {
        const entry = parseEntry(line, 0)
        check(meetsMinLevel(entry, -Infinity), 'has no level', line)
        const text = formatHumanReadable(entry, { label: 'api', hasColors: false, hasServerName })
        const [first = '', ...rest] = toPlainLines(text)
        const prefix = /^-?\d+-\d\d-\d\d [\d:]{8} \S+ +api (kid \S+ \| )?/.exec(first)?.[0]
        check((prefix === undefined) === (entry.fields === undefined), 'no prefix', text)
        const restPrefix = entry.fields?.stream === undefined ? '  ' : `${prefix}`
        check(
          rest.every((each) => each.startsWith(restPrefix)),
          'forged',
          text,
        )
        const [asJson = '', ...others] = toPlainLines(formatAsJson(entry))
        const original = entry.fields === undefined ? { msg: line } : JSON.parse(line)
        check(
          others.length === 0 && isDeepStrictEqual(JSON.parse(asJson), original),
          'changed',
          line,
        )
      }
      checkCpuTime(cpuBefore)
    }),
    { numRuns: fuzzRuns },
  )
  t.pass(`${fuzzRuns} inputs`)
})
