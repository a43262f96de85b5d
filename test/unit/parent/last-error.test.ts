/** Tests which line of an app's output is picked as its last error. */

import { test } from 'tap'
import { LastErrorFinder } from '../../../src/parent/kids/last-error.js'

/** A line that starts with `> ` is on stdout. A number is a pause in milliseconds. */
function lastErrorIn(lines: readonly (string | number)[]): string | undefined {
  const finder = new LastErrorFinder()
  let now = 0
  for (const line of lines) {
    if (typeof line === 'number') now += line
    else if (line.startsWith('> ')) finder.add({ stream: 'stdout', text: line.slice(2) }, now)
    else finder.add({ stream: 'stderr', text: line }, now)
  }
  return finder.error?.message
}

const stack = ['    at main (/app/a.js:3:9) {', "  code: 'E_FAILED',", '  [cause]: Error: b', '}']
const uncaughtErrorLines = ['/app/a.js:3', "throw failed('x')", '^']
const jsonLogLine = (fields: object): string => `> ${JSON.stringify(fields)}`

const cases: Record<string, readonly [expected: string | undefined, ...(string | number)[]]> = {
  'a banner is no error': [undefined, '> loaded 7 variables', '> Mapped {/errors, GET} route'],
  'a warning of Node.js is no error': [undefined, '(node:7) Warning: x', '(Use `node --trace'],
  'a reported syntax error gets the first location that Node.js prints': [
    'a.js failed: SyntaxError: x, at /app/b.js:3',
    'preforkd kid: a.js failed: SyntaxError: x',
    '[/app/b.js:3',
    '/app/c.js:9',
  ],
  'the location of a syntax error in an ES module': [
    'a.js failed: SyntaxError: x, at /my app/b.mjs:3',
    'preforkd kid: a.js failed: SyntaxError: x',
    'file:///my%20app/b.mjs:3',
  ],
  'an uncaught error': [
    'TypeError: a',
    ...uncaughtErrorLines,
    'TypeError: a',
    ...stack,
    'Node.js v22.1.0',
  ],
  'a thrown string': ['boom', ...uncaughtErrorLines, 'boom', 'Node.js v22.1.0'],
  'the later of two errors': ['Error: second', 'Error: first', ...stack, 'Error: second', ...stack],
  'an error keyword after an error': ['cannot reach db', 'Error: no cache', 'cannot reach db'],
  'any line on stderr': ['PORT is 0', '> banner', 'PORT is 0', '> bye'],
  'a shutdown message after an error': ['Error: a', 'Error: a', ...stack, 'shutting down'],
  'a plain line long after an error': ['PORT is 0', 'Error: no cache', 5_000, 'PORT is 0'],
  'an error on stdout': ['[app] ERROR no db', 'starting', '> [app] ERROR no db', '> bye'],
  'an error keyword on stdout': ['could not connect', '> banner', '> could not connect'],
  pino: ['start: no db', jsonLogLine({ level: 60, msg: 'start', err: { message: 'no db\nmore' } })],
  winston: ['no db', jsonLogLine({ message: 'no db', level: 'error' })],
  'a record below error': [
    undefined,
    jsonLogLine({ level: 30, msg: 'Error: a', of: { level: 50 } }),
  ],
  'control characters in a record': ['a\\x07', jsonLogLine({ level: 50, msg: '\x1b[31ma\x07' })],
  'a native stack': ['FATAL ERROR: heap', 'FATAL ERROR: heap', '10: 0xb8 OnFatalError(char*)'],
  "the report of preforkd's kid": ['why', 'Error: a', 'preforkd kid: why', 'Error: b'],
  'a plain line within a second': ['Error: a', 'Error: a', 999, 'bye'],
  'a plain line after a second': ['bye', 'Error: a', 1_000, 'bye'],
  'the later of two plain lines': ['two', 'one', 'two'],
  'a keyword on stdout after an error': ['Error: a', 'Error: a', '> could not flush'],
  'a label on stdout after an error': ['ERROR b', 'Error: a', '> ERROR b'],
  'a thrown string after an error': ['boom', 'Error: a', '  ^^', '> output', 'boom'],
  'an underline on stdout': ['Error: a', 'Error: a', '> ^', 'bye'],
  'an underline alone': [undefined, '^'],
  'a report on stdout': [undefined, '> preforkd kid: why'],
  'JSON without a level': ['{"a":1}', '{"a":1}'],
  'a level in plain text': ['set "level": 3', 'set "level": 3'],
  'an info record on stderr': [undefined, '{"level":30,"msg":"a"}'],
  'a truncated record': ['{"level":50,"msg', '> {"level":50,"msg'],
  'a truncated info record': [undefined, '> {"level":30,"msg'],
  'a record without a message': ['{"level":50,"msg":7}', jsonLogLine({ level: 50, msg: 7 })],
  'a record with an empty message': [
    'b',
    jsonLogLine({ level: 50, msg: '', err: { message: 'b' } }),
  ],
  'a repeated message': ['a', jsonLogLine({ level: 50, msg: 'a', error: { message: 'a' } })],
  'a line of the maximum length': ['x'.repeat(1_000), 'x'.repeat(1_000)],
  'a long line': [`${'x'.repeat(1_000)}...`, 'x'.repeat(5_000)],
}

test('LastErrorFinder: finds the line that explains a failure', async (t) => {
  for (const [name, [expected, ...lines]] of Object.entries(cases)) {
    t.equal(lastErrorIn(lines), expected, name)
  }
})
