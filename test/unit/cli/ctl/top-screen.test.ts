/** The details of the `top` screen: wrapping, colours, and what yields when room is short. */

import { test } from 'tap'
import { headerLines } from '../../../../src/cli/ctl/top-header.js'
import { renderScreen } from '../../../../src/cli/ctl/top-screen.js'
import { renderLine, wrapParagraph } from '../../../../src/cli/ctl/top-style.js'
import {
  handleKey,
  initialView,
  sortKids,
  type ViewState,
} from '../../../../src/cli/ctl/top-view.js'
import type { KidReport, ServerReport } from '../../../../src/features/admin/report/report.js'
import type { StatusSample } from '../../../../src/features/admin/report/samples.js'
import {
  canaryReport,
  kidReport,
  now,
  statusResponse,
} from '../../../support/fakes/fixed-reports.js'

/** The header, with each styled span written as `<style:text>`. */
function header(changes: object, samples: object[] = [], columns = 200): string {
  return headerLines(statusResponse(changes), samples as StatusSample[], columns, initialView)
    .map((spans) =>
      spans
        .map((span) =>
          typeof span === 'string' ? span : span.style ? `<${span.style}:${span.text}>` : span.text,
        )
        .join(''),
    )
    .join('\n')
}

function screen(changes: Partial<ServerReport>, view: Partial<ViewState> = {}, size = {}) {
  const data = { report: statusResponse(changes), samples: [], events: [] }
  return renderScreen(
    data,
    { ...initialView, ...view },
    { columns: 120, rows: 24, hasColors: false, ...size },
  )
}

const requests = (changes: object) => ({
  requests: { perSecond: 9.94, p50: null, p99: 12.4, shareOf5xx: 0, ...changes } as never,
})
const finding = (about: string, kind: string, title: string) => ({
  about,
  kind,
  title,
  text: about,
})

test('top header: a healthy server shows no warning color', async (t) => {
  t.strictSame(header({}).split('\n'), [
    '<bold:preforkd shop>  <good:Running>  up 60s  generation 1  pid 100  tcp://h:1',
    '1 connections/s  0 waiting  0 held',
    '1 kid of 16  1 idle',
    '0 lost  0 shed  0 abandoned  0 cut  0 kills  parent 10M, 0%',
    'accepted/s <busy:> max 0',
    'waiting    <busy:> max 0',
  ])
})

test('top header: each kind of problem is shown with its own text and color', async (t) => {
  const overloaded = { overloadToldSince: now - 3_000 }
  // biome-ignore format: a table
  for (const [changes, expected] of [
    [{ name: '', phase: 'parked', ...overloaded }, '<bold:preforkd>  <late:Parked: '],
    [overloaded, /<lost:Overloaded>.*: connections had to wait.*<lost:0 waiting>/s],
    [{ ...overloaded, newestFirst: true }, '<lost:overloaded for 3s: clients are giving up'],
    [{ overloadToldSince: now - 4_000 }, 'overloaded for 4s'],
    [{ ...overloaded, findings: [finding('memory', 'bad', 'Full')] }, /<lost:Full>.*<lost:memory>/s],
    [{ findings: [finding('processors', 'warn', '')] }, /<good:Running>.*<late:processors>/s],
    [requests({}), '<bold:9.9 requests/s>  <bold:p50 ->  <bold:p99 12 ms>  0% errors'],
    [requests({ shareOf5xx: 0.01, perSecond: 10.4 }), /10 requests.*<late:1% errors/],
    [requests({ shareOf5xx: 0.05 }), '<lost:5% errors'],
    [{ kids: [kidReport(1, { blockedSince: now })] }, '1 kid of 16  <late:1 blocked>\n'],
    [{ crashes: { count: 2 } }, '  2 crashed  '],
    [{ canary: canaryReport() }, /<bold:canary: generation 2 has run.*\nnew +2 /s],
  ] as const) {
    t.match(header(changes), expected)
  }
  const grown = [0, 1].map((count) => ({ lost: count, shed: count, gaveUp: count }))
  t.match(header({}, grown), '<lost:0 lost>  <late:0 shed>  <late:0 abandoned>')
})

test('top header: a sparkline has 10 to 120 seconds, depending on the width', async (t) => {
  const samples = Array.from({ length: 200 }, (_, i) => ({ accepted: 3 * i, waiting: 0 }))
  for (const [columns, width] of [
    [20, 10],
    [80, 58],
    [200, 120],
  ] as const) {
    const expected = `<busy:${'█'.repeat(width)}> max 3\nwaiting    <busy:${'▁'.repeat(width)}> max 0`
    t.match(header({}, samples, columns), expected)
  }
})

test('top style: text wraps at the exact width, and a line is cut without stray codes', async (t) => {
  const linesAt = (columns: number) =>
    wrapParagraph('a b c dd', 'dim', columns).map((spans) =>
      renderLine(spans, { columns, rows: 1, hasColors: false }),
    )
  t.strictSame(
    [linesAt(5), linesAt(4)],
    [
      ['a b c', 'dd'],
      ['a b', 'c dd'],
    ],
  )
  const spans = ['ab', { text: 'cd', style: 'bold' }, { text: 'ef', style: 'dim' }] as const
  t.equal(renderLine(spans, { columns: 3, rows: 1, hasColors: true }), 'ab\x1b[1mc\x1b[0m')
})

test('top screen: the table has the columns that have data and fit', async (t) => {
  const titles = (changes: Partial<KidReport>, columns: number) =>
    screen({ kids: [kidReport(1, changes)] }, {}, { columns })
      .find((line) => line.startsWith(' kid'))
      ?.trim()
      .replace(/ +/g, ' ')
  const all = 'kid pid gen state for slots served parked memory cpu oldest label'
  const withoutParked = all.replace(' parked', '')
  t.strictSame([titles({}, 77), titles({}, 76)], [all, withoutParked])
  t.equal(titles({ label: 'a' }, 85), withoutParked, 'a label needs room')
  t.equal(titles({ failed: 0 }, 77), all, 'no failures take no room')
  t.match(titles({ failed: 1 }, 40), 'failed label', 'failures are dropped last')
  const eventLoop = { utilization: 0, delay: 0, busy: 0 }
  t.match(titles({ eventLoop, requests: { total: 0, perSecond: 0 } }, 120), /req\/s.* elu delay /)
})

test('top screen: fills the terminal, and adds one symbol per kid only if the table does not fit', async (t) => {
  const kids = (length: number) => Array.from({ length }, (_, i) => kidReport(i + 1))
  const bodyOf = (count: number, selectedKid?: number) =>
    screen({ kids: kids(count) }, { selectedKid }, { rows: 12 })
      .slice(7, -1)
      .map((line) => line.slice(0, 4))
  t.strictSame(bodyOf(1), [' kid', '   1', '', ''])
  t.strictSame(bodyOf(3, 2), [' kid', '   1', '>  2', '   3'])
  t.strictSame(bodyOf(4), ['....', ' kid', '   1', '   2'])
  t.strictSame(bodyOf(4, 4), ['....', ' kid', '   3', '>  4'])
  const coloured = screen(
    { kids: [kidReport(1), kidReport(2, { state: 'busy' })] },
    { selectedKid: 1 },
    { hasColors: true },
  )
  t.ok(coloured[8]?.startsWith('\x1b[7m   1'), 'the selected row is inverted')
  t.match(coloured[9], ' \x1b[38;5;32mbusy\x1b[0m ')
})

test('top screen: shows a few recent requests and the newest events', async (t) => {
  const record = (path: string, ageMs: number) => ({
    path,
    status: 500,
    count: 1,
    since: now,
    until: now - ageMs,
  })
  const failed = [record('old', 600_000), ...Array(9).fill(record('recent', 599_999))]
  const report = statusResponse(requests({ failed }))
  const events = Array.from({ length: 9 }, (_, id) => ({
    id,
    at: now,
    kind: id < 8 ? 'ready' : 'lost',
  }))
  const render = (rows: number, count = 9) =>
    renderScreen({ report, samples: [], events: events.slice(-count) }, initialView, {
      columns: 120,
      rows,
      hasColors: true,
    })
  const counts = (lines: string[]) =>
    [/500 old/, /500 recent/, /2m[-\d :]+ ready/, /166m[-\d :]+ lost/].map(
      (pattern) => lines.filter((line) => pattern.test(line)).length,
    )
  t.strictSame(counts(render(60)), [0, 4, 5, 1])
  t.strictSame(counts(render(60, 4)), [0, 4, 3, 1])
  t.strictSame(counts(render(18)), [0, 2, 2, 1])
})

test('top screen: the footer shows the current keys or prompt, and the help screen lists the keys', async (t) => {
  const footer = (view: Partial<ViewState>) => screen({}, view).at(-1)
  t.match(footer({}), /^q quit .* sort \(kid\)/)
  t.match(footer({ isPaused: true }), /^space resume/)
  t.equal(footer(handleKey(initialView, '-', []).view), "lower the pool's limit by one kid?")
  const help = screen({}, { showsHelp: true }, { rows: 5 })
  t.match(help, [/^preforkd shop/, /^$/, /select a kid/])
  t.match(screen({}, { showsHelp: true }).at(-2), /kids: +! blocked +! late/)
})

test('top keys: the selection stays within the table, and ties are sorted by kid number', async (t) => {
  const kids = [kidReport(3), kidReport(2, { oldest: now }), kidReport(1)]
  const after = (key: string, selectedKid?: number) =>
    handleKey({ ...initialView, selectedKid }, key, kids).view
  const moves = [after('up'), after('down'), after('up', 3), after('up', 1), after('down', 1)]
  t.strictSame(
    moves.map(({ selectedKid }) => selectedKid),
    [1, 3, 3, 2, 1],
  )
  t.match(after('c', 9).message, /select a kid first/)
  t.strictSame(
    sortKids(kids, { ...initialView, sort: 'oldest' }).map(({ number }) => number),
    [2, 1, 3],
  )
})

test('top: a kid that holds a request is serving, and served counts its requests', async (t) => {
  const kid = kidReport(1, { held: 1, slots: 9, requests: { total: 81, perSecond: 9 } })
  const text = screen({ kids: [kid] }).join('\n')
  t.match(text, '1 kid of 16  1 serving\n')
  t.match(text, / serving +5s +1\/9 +9 +81 /)
  t.notMatch(text, 'idle')
})
