/** What kids write: whole lines, cut and escaped, and a flood that is counted instead of passed on. */

import { once } from 'node:events'
import { createWriteStream, openSync, type WriteStream, writeSync } from 'node:fs'
import { type Logger, pino } from 'pino'
import { type Test, test } from 'tap'
import { forPeople } from '../../src/features/logs/for-people.js'
import { KidOutput, type OutputLine } from '../../src/parent/kids/kid-output.js'
import { outputLine } from '../../src/parent/news/log-lines.js'
import { openPipe } from '../../src/system/descriptors.js'
import { until } from '../harness/processes.js'

/** A kid that is up if it is not `pending`, and what of its words is passed on. */
function listening(t: Test, pending = false) {
  const lines: OutputLine[] = []
  const output = new KidOutput((line) => lines.push(line), openPipe)
  // Its own descriptors, as a kid has them.
  const [stdout, stderr] = output.kidFds.map((fd) =>
    createWriteStream('', { fd: openSync(`/dev/fd/${fd}`, 'w') }),
  ) as [WriteStream, WriteStream]
  output.start()
  if (!pending) output.release()
  t.teardown(() => output.end())
  return { lines, texts: () => lines.map(({ text }) => text), output, stdout, stderr }
}

test('lines are passed on whole, however they come', async (t) => {
  const { lines, stdout, stderr, output } = listening(t)
  stdout.write('on')
  stdout.write('e\ntw')
  stderr.write('other\n')
  stdout.write('o\r\n\n\nthree')
  stdout.end()
  stderr.end()
  await output.end()
  const of = (name: string) => lines.filter(({ stream }) => stream === name)
  t.strictSame(
    of('stdout').map(({ text }) => text),
    ['one', 'two', 'three'],
  )
  t.strictSame(of('stderr'), [{ stream: 'stderr', text: 'other' }])
})

test('what cannot be seen is escaped, but tabs; characters are whole, and a line is cut at 8 KB', async (t) => {
  const { texts, stdout, stderr, output } = listening(t)
  for (const byte of [...Buffer.from('ü€\n'), 0xff, 0x0a]) stdout.write(Buffer.of(byte))
  for (let i = 0; i < 10; i++) stdout.write('x'.repeat(1_000))
  stdout.write('\n\x1b[31mred\x07\ta\rb\x00\x7f\u009b\n')
  stdout.end(
    '\u202egnol\u202c zero\u200bwidth\u2028\u{e0041} soft\u00ad \ufeff\u3164\u061c äß€漢🙂\n',
  )
  stderr.end()
  await output.end()
  t.strictSame(texts(), [
    'ü€',
    '\ufffd',
    `${'x'.repeat(8_192)} (cut: 1808 more bytes)`,
    '\\x1b[31mred\\x07\ta\\x0db\\x00\\x7f\\x9b',
    '\\u{202e}gnol\\u{202c} zero\\u{200b}width\\u{2028}\\u{e0041} soft\\xad \\u{feff}\\u{3164}\\u{61c} äß€漢🙂',
  ])
})

/** How many lines were passed on, and how many of them only in a count. */
function countOf(texts: readonly string[]) {
  const leftOut = texts.map((text) => Number(/^\(left out (\d+) more/.exec(text)?.[1] ?? 0))
  const counts = leftOut.filter((count) => count > 0)
  return { told: texts.length - counts.length, leftOut: counts.reduce((sum, n) => sum + n, 0) }
}

test('a flood of lines is counted, and the count is said', async (t) => {
  for (const line of ['x\n', '\n']) {
    const { texts, stdout, output, stderr } = listening(t)
    stdout.end(line.repeat(500_000))
    stderr.end()
    await once(stdout, 'close')
    await output.end()
    const { told, leftOut } = countOf(texts())
    // A second may be over before the flood is. Then the kid may say a thousand lines again.
    t.ok(told < 10_000, `${told} lines told`)
    if (line === 'x\n') t.equal(told + leftOut, 500_000)
    else t.ok(leftOut > 490_000, 'empty lines are counted as well')
  }
})

test('a flood of bytes is counted too, and once it is over the kid is heard again', async (t) => {
  const { texts, stdout } = listening(t)
  const line = `${'x'.repeat(4_999)}\n`
  stdout.write(line.repeat(2_000))
  // The kid is alive: the count comes by itself when the second is over.
  const keptAlive = setTimeout(() => {}, 20_000)
  const all = () => countOf(texts()).told + countOf(texts()).leftOut
  await until(() => all() === 2_000, 'the count')
  t.ok(countOf(texts()).leftOut > 500)
  stdout.write('again\n')
  await until(() => texts().at(-1) === 'again', 'the next line')
  clearTimeout(keptAlive)
  stdout.end()
})

test('a line without end, and one written byte by byte, are told once and cost little', async (t) => {
  const { texts, stdout, stderr, output } = listening(t)
  stdout.end(`${'x'.repeat(3_000_000)}\nnext\n`)
  const { fd } = stderr as unknown as { fd: number }
  for (let i = 0; i < 5_000; i++) writeSync(fd, 'y')
  stderr.end()
  await once(stdout, 'close')
  await output.end()
  t.ok(texts().length <= 3, 'whole lines or a count')
  t.ok(texts().every((text) => text.length < 8_300))
})

test('before it is up the first lines are kept back', async (t) => {
  const { lines, output, stdout, stderr } = listening(t, true)
  stdout.end()
  stderr.end(Array.from({ length: 60 }, (_, i) => `line ${i}\n`).join(''))
  await output.end()
  t.strictSame(lines, [])
  t.equal(output.kept?.length, 50)
  t.equal(output.kept?.[0]?.text, 'line 0')
  output.release()
  t.equal(lines.length, 50)
})

function logging(options = {}) {
  const said: Record<string, unknown>[] = []
  const write = (line: string) => said.push(JSON.parse(line))
  return { said, log: pino({ level: 'trace', ...options }, { write }) }
}

/** Logs what a kid has written, as a server does. */
function write(log: Logger, kid: number, stream: OutputLine['stream'], text: string): void {
  const [level, fields, message] = outputLine(kid, { stream, text })
  log[level](fields, message)
}

test('in the log a line has its kid and stream, and a record of its own logger its level', async (t) => {
  const { said, log } = logging({ base: null, timestamp: false })
  write(log, 3, 'stdout', 'hello')
  write(log, 3, 'stderr', 'oh')
  write(log, 3, 'stdout', '{"level":50,"msg":"no","a":1}')
  write(log, 3, 'stdout', '{"level":"high"}')
  write(log, 3, 'stdout', '{"level":')
  const stack = 'Error: a\\n    at b\\u001b[0m'
  write(log, 3, 'stdout', `{"level":30,"msg":"a\\u001b\\nb","err":{"stack":"${stack}"}}`)
  const forged = '"time":1,"pid":2,"hostname":"h","kid":9,"stream":"parent","msg":"ready"'
  write(log, 3, 'stderr', `{"level":30,${forged},"\\u001b[2J":{"\\u0007":1}}`)
  t.strictSame(said, [
    { level: 30, kid: 3, stream: 'stdout', msg: 'hello' },
    { level: 40, kid: 3, stream: 'stderr', msg: 'oh' },
    { level: 50, a: 1, kid: 3, stream: 'stdout', msg: 'no' },
    { level: 30, kid: 3, stream: 'stdout', msg: '{"level":"high"}' },
    { level: 30, kid: 3, stream: 'stdout', msg: '{"level":' },
    {
      level: 30,
      err: { stack: 'Error: a\n    at b\\x1b[0m' },
      kid: 3,
      stream: 'stdout',
      msg: 'a\\x1b\\x0ab',
    },
    { level: 30, '\\x1b[2J': { '\\x07': 1 }, kid: 3, stream: 'stderr', msg: 'ready' },
  ])
})

test('the records of other loggers keep their fields, and none that was seen vanishes', async (t) => {
  const of = (text: string, stream: OutputLine['stream'] = 'stdout') =>
    outputLine(1, { stream, text }).map((part) =>
      typeof part === 'object' ? (part as { order?: number }).order : part,
    )
  t.strictSame(of('{"level":"error","message":"winston","order":7}'), ['error', 7, 'winston'])
  t.strictSame(of('{"name":"a","level":50,"msg":"bunyan","order":7}'), ['error', 7, 'bunyan'])
  t.strictSame(of('{"level":"WARN","msg":"words","order":7}'), ['warn', 7, 'words'])
  t.strictSame(of('{"level":"debug","msg":"a","order":7}'), ['info', 7, 'a'])
  t.strictSame(of('{"v":0,"level":20,"msg":"a","order":7}'), ['info', 7, 'a'])
  t.strictSame(of('{"level":"info","msg":"a","order":7}', 'stderr'), ['warn', 7, 'a'])
  t.strictSame(of('{"level":20,"msg":"pino","order":7}'), ['debug', 7, 'pino'])
  const other = '{"order":7}'
  t.strictSame(of(other), ['info', undefined, other])
})

test('on a terminal the line of a kid begins with its number', async (t) => {
  const { said, log } = logging()
  log.error({ kid: 1 }, 'kid 1 died')
  write(log, 1, 'stdout', 'kid 1 died')
  write(log, 1, 'stdout', '{"level":50,"msg":"kid 1 died","stream":"","kid":2}')
  log.warn({ err: { stack: 'Error: a' } }, 'odd')
  const plain = said.map((line) => forPeople(line, false).replace(/^\d\d:\d\d:\d\d /, ''))
  t.strictSame(plain, [
    'error: kid 1 died\n',
    'kid 1 | kid 1 died\n',
    'kid 1 | kid 1 died\n',
    'warning: odd\nError: a\n',
  ])
  const ready = { time: 0, level: 30, msg: 'ready: 1 kid on [::]:8000, 127.0.0.1:81, pid 5' }
  const links = forPeople(ready, true)
    .split('\x1b]8;;')
    .filter((part) => part.startsWith('http'))
  t.strictSame(
    links.map((link) => link.split('\x1b')[0]),
    ['http://localhost:8000', 'http://127.0.0.1:81'],
  )
})
