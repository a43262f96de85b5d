/** Tests the output of kids: complete lines, escaped control characters, and no dropped lines. */

import { once } from 'node:events'
import { createWriteStream, openSync, type WriteStream, writeSync } from 'node:fs'
import { type Logger, pino } from 'pino'
import { type Test, test } from 'tap'
import { prettyPrint } from '../../../src/features/monitoring/logs/pretty-print.js'
import { KidOutput, maxLineBytes, type OutputLine } from '../../../src/parent/kids/kid-output.js'
import type { KidResource } from '../../../src/parent/kids/spawn/kid-resource.js'
import { outputLogLine } from '../../../src/parent/reporting/output-record.js'
import { openPipe } from '../../../src/system/descriptors.js'
import { FakeClock } from '../../support/harness/fake-clock.js'
import { waitUntil } from '../../support/harness/processes.js'
import { hasSettled, trackPipes } from './fakes.js'

/**
 * The output pipes of a fake kid, which is up unless `pending`, and the lines that are forwarded.
 */
function openOutput(t: Test, pending = false) {
  const lines: OutputLine[] = []
  const output = new KidOutput((line) => lines.push(line), openPipe)
  // Duplicate the fds, as spawning a kid would.
  const [stdout, stderr] = output.kidFds.map((fd) =>
    createWriteStream('', { fd: openSync(`/dev/fd/${fd}`, 'w') }),
  ) as [WriteStream, WriteStream]
  output.start()
  if (!pending) output.releaseWithheldLines()
  t.teardown(() => output.end())
  return { lines, texts: () => lines.map(({ text }) => text), output, stdout, stderr }
}

test('KidOutput: forwards complete lines, however they are split', async (t) => {
  const { lines, stdout, stderr, output } = openOutput(t)
  stdout.write('on')
  stdout.write('e\ntw')
  stderr.write('other\n')
  stdout.write('o\r\n\n\nthree')
  stdout.end()
  stderr.end()
  await output.end()
  const linesOf = (name: string) => lines.filter(({ stream }) => stream === name)
  t.strictSame(
    linesOf('stdout').map(({ text }) => text),
    ['one', 'two', 'three'],
  )
  t.strictSame(linesOf('stderr'), [{ stream: 'stderr', text: 'other' }])
})

test('KidOutput: escapes control characters, but keeps tabs and printable Unicode', async (t) => {
  const { texts, stdout, stderr, output } = openOutput(t)
  const printableText = '⚠️ 👩‍👩‍👧 1️⃣ 🏴󠁧󠁢󠁳󠁣󠁴󠁿 می\u200cخواهم 1\u200f/2 soft\u00ad äß€漢🙂'
  for (const byte of [...Buffer.from('ü€\n'), 0xff, 0x0a]) stdout.write(Buffer.of(byte))
  stdout.write(`${printableText}\n\x1b[2J\x1b]0;title\x07\ta\rb\x00\x7f\u009b\n`)
  stdout.end('\u202egnol\u202c zero\u200bwidth\u2028\u{e0041} \ufeff\u3164\n')
  stderr.end()
  await waitUntil(() => texts().length === 5, 'all lines')
  await output.end()
  t.strictSame(texts(), [
    'ü€',
    '\ufffd',
    printableText,
    '\\x1b[2J\\x1b]0;title\\x07\ta\\x0db\\x00\\x7f\\x9b',
    '\\u{202e}gnol\\u{202c} zero\\u{200b}width\\u{2028}\\u{e0041} \\u{feff}\\u{3164}',
  ])
})

test('KidOutput: keeps colors for a terminal and strips them elsewhere, also in JSON records', async (t) => {
  const { lines, stdout, stderr } = openOutput(t)
  const coloredText = '\x1b[32mup\x1b[39m \x1b[38;5;3m+2ms\x1b[m'
  const record = JSON.stringify({ level: '\x1b[32minfo\x1b[39m', message: coloredText })
  stdout.end(`${coloredText}\x1b[H\n${record}\n`)
  stderr.end()
  await waitUntil(() => lines.length === 2, 'both lines')
  const loggedMessages = (hasColors: boolean) =>
    lines.map((line) => outputLogLine(1, line, '', hasColors)[2])
  t.strictSame(loggedMessages(false), ['up +2ms\\x1b[H', 'up +2ms'])
  t.strictSame(loggedMessages(true), [`${coloredText}\\x1b[H`, coloredText])
})

test('KidOutput: keeps a line of up to 1 MB whole, and truncates binary data sooner', async (t) => {
  const { texts, stdout, stderr } = openOutput(t)
  const longestLine = 'x'.repeat(maxLineBytes)
  stdout.end(`${longestLine}\n${longestLine}more\n${'\0'.repeat(20_000)}\nnext\n`)
  stderr.end()
  await waitUntil(() => texts().length === 4, 'all lines')
  const [whole, cut, binary, next] = texts()
  t.ok(whole === longestLine)
  t.ok(cut === `${longestLine} (truncated: 4 more bytes)`)
  t.ok(binary === `${'\\x00'.repeat(16_384)} (truncated: 3616 more bytes)`)
  t.equal(next, 'next')
})

test('KidOutput: a flood loses no line, and does not starve another kid', async (t) => {
  const flooder = openOutput(t)
  const otherOutput = openOutput(t)
  flooder.stdout.end('x\n'.repeat(300_000))
  await waitUntil(() => flooder.lines.length > 0, 'the flood')
  const { fd } = otherOutput.stdout as unknown as { fd: number }
  writeSync(fd, 'me too\n')
  while (otherOutput.lines.length === 0) await new Promise(setImmediate)
  t.ok(flooder.lines.length < 300_000, 'the other kid is read during the flood')
  for (const stream of [flooder.stderr, otherOutput.stdout, otherOutput.stderr]) stream.end()
  await waitUntil(() => flooder.lines.length === 300_000, 'every line of the flood')
})

test("KidOutput: before a kid is up, forwards its lines but holds preforkd's failure report", async (t) => {
  const { texts, output, stdout, stderr } = openOutput(t, true)
  const ownLines = Array.from({ length: 60 }, (_, i) => `line ${i}`)
  const report = ['preforkd kid: it failed', '    at main (/app.js:1:1)']
  stdout.end()
  stderr.end(`${[...ownLines, ...report].join('\n')}\n`)
  await once(stderr, 'close')
  await output.end()
  t.strictSame(texts(), ownLines)
  t.strictSame(output.withheldLines, report)
  t.strictSame(output.recentLines, [...ownLines, ...report].slice(-50))
  t.equal(output.lastError?.message, 'it failed')
  output.releaseWithheldLines()
  t.strictSame(texts(), [...ownLines, ...report])
})

/** Feeds a kid's complete output through the pipes. It must fit into them. */
async function readOutput(stdout: string, stderr: string, filters: KidResource[] = []) {
  const lines: OutputLine[] = []
  const output = new KidOutput((line) => lines.push(line), openPipe, filters)
  for (const [index, text] of [stdout, stderr].entries()) {
    writeSync(output.kidFds[index] as number, text)
  }
  output.start()
  await output.end()
  return { output, lines, texts: lines.map(({ text }) => text).sort() }
}

test('KidOutput: holds back only a failure report on stderr, and only up to 50 lines of it', async (t) => {
  const report = (lineCount: number) => `preforkd kid: why\n${'at\n'.repeat(lineCount - 1)}`
  t.equal((await readOutput(report(2), '')).lines.length, 2)
  t.equal((await readOutput('', report(50))).lines.length, 0)
  t.equal((await readOutput('', report(51))).lines.length, 51)
  t.equal((await readOutput('', report(52))).lines.length, 52)
})

test('KidOutput: filters see and strip only stderr, and an emptied line is dropped', async (t) => {
  let scanned = ''
  const filter: KidResource = {
    scanStderr: (chunk) => {
      scanned += chunk
    },
    stripMarkers: (line) => line.replace('mark', ''),
  }
  const { texts } = await readOutput('a mark\n', 'mark\nb mark!\n', [{}, filter])
  t.strictSame([texts, scanned], [['a mark', 'b !'], 'mark\nb mark!\n'])
})

test('KidOutput: pipes shared by cluster workers stay open until the last of them has ended', async (t) => {
  const clock = new FakeClock(t)
  const { open, countOpenEnds } = trackPipes()
  const output = new KidOutput(() => {}, open)
  const [worker, neverStarted] = [output.shareWithWorker(), output.shareWithWorker()]
  worker.start?.()
  t.ok(await hasSettled(Promise.resolve(neverStarted.end?.())))
  const workerEnded = Promise.resolve(worker.end?.())
  t.notOk(await hasSettled(workerEnded), "the worker's last lines get some time")
  await clock.advanceAsync(50)
  t.strictSame([await hasSettled(workerEnded), countOpenEnds()], [true, 4])
  output.start()
  await output.end()
  t.equal(countOpenEnds(), 0)
})

test('KidOutput: closes the stdout pipe if the stderr pipe cannot be opened', async (t) => {
  const { open, countOpenEnds } = trackPipes(1)
  t.throws(() => new KidOutput(() => {}, open), /EMFILE/)
  t.equal(countOpenEnds(), 0)
})

test('KidOutput: an invisible character or a color does not break a JSON record', async (t) => {
  const { lines } = await readOutput('\x1b[31m{"level":50,"msg":"a\u200bb\x7f"}\x1b[0m\n', '')
  const logLine = outputLogLine(1, lines[0] as OutputLine)
  t.strictSame(logLine, ['error', { kid: 1, stream: 'stdout' }, 'a\\u{200b}b\\x7f'])
})

test('KidOutput: an exception costs one line, and is passed to onError', async (t) => {
  const seen: unknown[] = []
  const onLine = ({ text }: OutputLine) => seen.push(text === 'bad' ? JSON.parse(text) : text)
  const onError = (error: unknown) => seen.push((error as Error).name)
  const output = new KidOutput(onLine, openPipe, [], { onError })
  writeSync(output.kidFds[0] as number, 'one\nbad\ntwo\n')
  output.start()
  await output.end()
  t.strictSame(seen, ['one', 'SyntaxError', 'two'])
})

function captureLog() {
  const records: Record<string, unknown>[] = []
  const write = (line: string) => records.push(JSON.parse(line))
  return { said: records, log: pino({ level: 'trace', base: null }, { write }) }
}

/** Logs a line of a kid's output, as a server does. */
function write(log: Logger, kid: number, stream: OutputLine['stream'], text: string): void {
  const [level, fields, message] = outputLogLine(kid, { stream, text })
  log[level](fields, message)
}

test("kid output on a terminal: starts with the kid's number", async (t) => {
  const { said: records, log } = captureLog()
  log.error({ kid: 1 }, 'kid 1 died')
  write(log, 1, 'stdout', 'kid 1 died')
  write(log, 1, 'stdout', '{"level":50,"msg":"kid 1 died","stream":"","kid":2}')
  log.warn({ err: { stack: 'Error: a' } }, 'odd')
  const plainLines = records.map((line) => prettyPrint(line, false).replace(/^\d\d:\d\d:\d\d /, ''))
  t.strictSame(plainLines, [
    'error: kid 1 died\n',
    'kid 1 | kid 1 died\n',
    'kid 1 | kid 1 died {"app_stream":"","app_kid":2}\n',
    'warning: odd\n  Error: a\n',
  ])
  const readyRecord = { time: 0, level: 30, msg: 'ready: 1 kid on [::]:8000, 127.0.0.1:81, pid 5' }
  const linkedLine = prettyPrint(readyRecord, true)
    .split('\x1b]8;;')
    .filter((part) => part.startsWith('http'))
  t.strictSame(
    linkedLine.map((link) => link.split('\x1b')[0]),
    ['http://localhost:8000', 'http://127.0.0.1:81'],
  )
})
