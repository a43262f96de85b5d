/** How a program's own output appears in the log, on a terminal, and in error messages. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortDirectory } from '../harness/places.js'
import { Run, serve } from '../harness/run.js'
import { noTerminal, preforkd, Terminal } from './on-terminal.js'

const listens = "require('node:net').createServer((socket) => socket.end()).listen(0)"
/** Prints far more than a pipe holds, and fails in the same tick. */
const fails = (how: string) => `console.error(new Error('no cache, going on'))
for (let i = 0; i < 3000; i++) console.error('mapped route ' + i + ' '.repeat(100))
${how}`
const exits = fails("console.error('cannot reach the database'); process.exit(1)")

function program(t: Test, source: string): string {
  const path = join(shortDirectory(t), 'app.cjs')
  writeFileSync(path, source)
  return path
}

test('app output: lines are logged before the program listens', async (t) => {
  const path = program(t, "console.log('\\x1b[32mwaiting\\x1b[39m ⚠️'); setInterval(() => {}, 1e3)")
  const run = new Run(t, ['--kids', '1', path])
  await run.logged(/^waiting ⚠️$/)
  await run.stop(t)
})

test('app output: a failed start and --check quote the last error, and each line is logged once', async (t) => {
  const start = new Run(t, ['--kids', '1', program(t, exits)])
  t.equal(await start.end(t), 3)
  t.match(start.stderr, /\npreforkd: no kid can start: cannot reach the database\n$/)
  t.equal(start.stderr.split('mapped route').length - 1, 3000)
  const check = new Run(t, ['--check', program(t, fails("throw new Error('wrong password')"))])
  t.equal(await check.end(t), 3)
  t.match(check.stderr, /\npreforkd: no kid can start: .*Error: wrong password, at .*:3\n$/)
})

test('app output: a failed reload quotes the last error', async (t) => {
  const path = program(t, listens)
  const run = await serve(t, [path])
  writeFileSync(path, exits)
  run.signal('SIGHUP')
  await run.logged(/^reload failed: cannot reach the database; generation 1 keeps serving$/)
  await run.stop(t)
})

test("app output: after stderr's reader has stalled, the log reports how many lines were dropped", async (t) => {
  const floods = `require('node:net').createServer((socket) => {
    for (let i = 0; i < 200; i++) console.log('x'.repeat(100_000))
    socket.end('done')
  }).listen(0)`
  const run = await serve(t, [program(t, floods)])
  run.process.stderr?.pause()
  t.equal(await run.ask(), 'done', 'the server does not block on its log')
  run.process.stderr?.resume()
  await run.logged(/^log lines can be written again: \d+ were lost/)
  await run.stop(t)
  const lost = run.log.reduce((sum, line) => sum + Number(line.lost ?? 0), 0)
  t.equal(run.lines(/^xxx/).length + lost, 200)
})

test("app output: a terminal shows the program's colors", { skip: noTerminal }, async (t) => {
  const path = program(t, `console.log('\\x1b[32mgreen\\x1b[39m\\x1b[2J'); ${listens}`)
  const terminal = new Terminal(t, `exec ${preforkd} --kids 1 ${path}`)
  await terminal.sees(/ready: /)
  t.match(terminal.shown, 'kid 1 | \x1b[32mgreen\x1b[39m\\x1b[2J')
  terminal.type('\x03')
  await terminal.ended
})
