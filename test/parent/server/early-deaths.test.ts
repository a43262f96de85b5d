/** Why a reload fails, from what its kids have said. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { Options } from '../../../src/options/registry.js'
import type { OutputSummary } from '../../../src/parent/kids/kid-output.js'
import { LastErrorFinder } from '../../../src/parent/kids/last-error.js'
import { EarlyDeaths } from '../../../src/parent/server/early-deaths.js'

const options = parseOptions({ handler: 'h.js' })

/** The output of a kid that has written these lines to stderr. */
function outputOf(...lines: string[]): OutputSummary {
  const finder = new LastErrorFinder()
  for (const text of lines) finder.add({ stream: 'stderr', text }, 0)
  return { lastError: finder.error, recentLines: lines, heldLines: [] }
}

/** What the log says of a reload whose kid says these lines and ends with code 127. */
function whyNoReload(...lines: string[]): string {
  return whyNoReloadWith(options, lines)
}

function whyNoReloadWith(options: Options, lines: string[]): string {
  const deaths = new EarlyDeaths()
  deaths.onUp()
  deaths.beginReload()
  const output = outputOf(...lines)
  deaths.note({ kid: 7, pid: 70, end: { code: 127, signal: null }, output }, false)
  return deaths.whyNoReload(7, 'generation 1 keeps serving', options).message
}

test('the reason of a kid that cannot start is said in one sentence', async (t) => {
  t.equal(
    whyNoReload('noise', 'preforkd kid: handler /h.js does not exist'),
    'reload failed: handler /h.js does not exist; generation 1 keeps serving',
  )
  t.equal(
    whyNoReload(
      'node: error while loading shared libraries: libnode.so.115: cannot open shared object file: No such file or directory',
    ),
    'reload failed: libnode.so.115, which this Node.js needs, has been removed: restart the server; generation 1 keeps serving',
  )
  t.equal(
    whyNoReload(),
    'reload failed: kid 7 ended with exit code 127 before it was up, and said nothing; generation 1 keeps serving',
  )
})

test('a reload is not explained by a kid of the one before, which had another that came up', async (t) => {
  const deaths = new EarlyDeaths()
  const output = outputOf('preforkd kid: handler /a.js does not exist')
  deaths.note({ kid: 7, pid: 70, end: { code: 1, signal: null }, output }, false)
  deaths.beginReload()
  t.notMatch(deaths.whyNoReload(8, '', options).message, '/a.js')
})

test('a kid that finds a lock is told of reloadStep, unless that is set', async (t) => {
  const told = /if the app must run as a single instance, set reloadStep to 0/
  const lines = [
    'preforkd kid: x',
    "cause: [Error: IO error: lock ./db/LOCK: try again] {code: 'A'}",
  ]
  t.match(whyNoReload(...lines), told)
  t.match(whyNoReload('preforkd kid: SQLITE_BUSY: database is locked'), told)
  t.match(whyNoReload("  code: 'LEVEL_LOCKED'"), told)
  t.notMatch(whyNoReload('preforkd kid: the clock is blocked'), told)
  const inPlace = parseOptions({ handler: 'h.js', reloadStep: 0 })
  t.notMatch(whyNoReloadWith(inPlace, lines), told)
})

test('a module that listens itself is told that its own server has the address', async (t) => {
  const error = 'Error: listen EADDRINUSE: address already in use :::8100'
  const deaths = new EarlyDeaths()
  deaths.note({ kid: 1, pid: 10, end: { code: 1, signal: null }, output: outputOf(error) }, false)
  const whyNoStart = (listen: number) =>
    deaths.whyNoStart(parseOptions({ handler: 'h.js', listen })).message
  t.match(whyNoStart(8100), /, and preforkd itself is using it: only export the app/)
  t.equal(whyNoStart(8101), `no kid can start: ${error}`)
})
