/** Tests how a failed start or reload is explained from the output of its kids. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { Options } from '../../../src/options/registry.js'
import type { OutputSummary } from '../../../src/parent/kids/kid-output.js'
import { LastErrorFinder } from '../../../src/parent/kids/last-error.js'
import { EarlyDeaths } from '../../../src/parent/server/early-deaths.js'

const options = parseOptions({ handler: 'h.js' })

/** The output summary of a kid that has written these lines to stderr. */
function stderrOutput(...lines: string[]): OutputSummary {
  const finder = new LastErrorFinder()
  for (const text of lines) finder.add({ stream: 'stderr', text }, 0)
  return { lastError: finder.error, recentLines: lines, heldLines: [] }
}

/** The error message of a reload whose kid prints these lines and exits with code 127. */
function reloadErrorFor(...lines: string[]): string {
  return reloadErrorWith(options, lines)
}

function reloadErrorWith(options: Options, lines: string[]): string {
  const deaths = new EarlyDeaths()
  deaths.onUp()
  deaths.beginReload()
  const output = stderrOutput(...lines)
  deaths.record({ kid: 7, pid: 70, end: { code: 127, signal: null }, output }, false)
  return deaths.createReloadError(7, 'generation 1 keeps serving', options).message
}

test('reload error: gives the reason why the kid could not start in one sentence', async (t) => {
  t.equal(
    reloadErrorFor('noise', 'preforkd kid: handler /h.js does not exist'),
    'reload failed: handler /h.js does not exist; generation 1 keeps serving',
  )
  t.equal(
    reloadErrorFor(
      'node: error while loading shared libraries: libnode.so.115: cannot open shared object file: No such file or directory',
    ),
    'reload failed: libnode.so.115, which this Node.js needs, has been removed: restart the server; generation 1 keeps serving',
  )
  t.equal(
    reloadErrorFor(),
    'reload failed: kid 7 ended with exit code 127 before it was up, and said nothing; generation 1 keeps serving',
  )
})

test('reload error: does not use the output of a kid from an earlier reload', async (t) => {
  const deaths = new EarlyDeaths()
  const output = stderrOutput('preforkd kid: handler /a.js does not exist')
  deaths.record({ kid: 7, pid: 70, end: { code: 1, signal: null }, output }, false)
  deaths.beginReload()
  t.notMatch(deaths.createReloadError(8, '', options).message, '/a.js')
})

test('reload error: suggests reloadStep 0 for a lock error, unless that is already set', async (t) => {
  const hint = /if the app must run as a single instance, set reloadStep to 0/
  const lines = [
    'preforkd kid: x',
    "cause: [Error: IO error: lock ./db/LOCK: try again] {code: 'A'}",
  ]
  t.match(reloadErrorFor(...lines), hint)
  t.match(reloadErrorFor('preforkd kid: SQLITE_BUSY: database is locked'), hint)
  t.match(reloadErrorFor("  code: 'LEVEL_LOCKED'"), hint)
  t.notMatch(reloadErrorFor('preforkd kid: the clock is blocked'), hint)
  const inPlace = parseOptions({ handler: 'h.js', reloadStep: 0 })
  t.notMatch(reloadErrorWith(inPlace, lines), hint)
})

test("start error: explains EADDRINUSE if the handler listens on its own server's port", async (t) => {
  const error = 'Error: listen EADDRINUSE: address already in use :::8100'
  const deaths = new EarlyDeaths()
  deaths.record(
    { kid: 1, pid: 10, end: { code: 1, signal: null }, output: stderrOutput(error) },
    false,
  )
  const startErrorFor = (listen: number) =>
    deaths.createStartError(parseOptions({ handler: 'h.js', listen })).message
  t.match(startErrorFor(8100), /, and preforkd itself is using it: only export the app/)
  t.equal(startErrorFor(8101), `no kid can start: ${error}`)
})
