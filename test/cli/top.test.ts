/** The screen of `preforkd top`: what each key does, and that it fits every terminal size. */

import t from 'tap'
import { kidText } from '../../src/features/admin/ctl/ctl-reports.js'
import { age, size, table } from '../../src/features/admin/ctl/ctl-tables.js'
import { spark } from '../../src/features/admin/ctl/top-head.js'
import { draw, type Scene } from '../../src/features/admin/ctl/top-screen.js'
import {
  firstView,
  type Pressed,
  press,
  sorted,
  type View,
} from '../../src/features/admin/ctl/top-view.js'
import type { KidReport, ServerReport } from '../../src/features/admin/report/report.js'
import { MadeServer } from '../features/admin/made/reports.js'

const now = 1_797_000_000_000

function kid(number: number, changes: Partial<KidReport> = {}): KidReport {
  return {
    ...{
      number,
      index: number - 1,
      pid: 100 + number,
      generation: 1,
      state: 'idle',
      booked: false,
    },
    ...{ held: 0, slots: 1, parked: 0, waiting: 0, detached: 0, served: 0, since: now - 5_000 },
    blockedSince: undefined,
    requests: undefined,
    ...{ label: '', rss: 50_000_000, cpu: 0, load: 0, oldest: 0, bornAt: now - 9_000 },
    ...changes,
  }
}

function scene(kids: readonly KidReport[]): Scene {
  const rate = { accepted: 1, done: 1, shed: 0, lost: 0 }
  const report = {
    ...{ name: 'n', pid: 1, phase: 'running', url: 'tcp://h:1', startedAt: now - 60_000, now },
    ...{ generation: 1, kids, states: { idle: kids.length }, maxKids: 16, listeners: [], rss: 1e7 },
    ...{ counters: { kills: {} }, rates: { 1: rate, 10: rate, 60: rate }, load: 0 },
    ...{ overloadToldSince: now - 3_000, overloadedSince: 0 },
  } as unknown as ServerReport
  const event = { id: 1, kind: 'gone', at: now, kid: 1, code: 0 }
  return { report, samples: [], events: Array.from({ length: 9 }, () => event) }
}

t.test('top: the screen fits every terminal size, with and without colour', async (t) => {
  const many = Array.from({ length: 99 }, (_, i) => kid(i + 1, { label: 'x'.repeat(200) }))
  for (const kids of [[], [kid(1)], many]) {
    for (const [columns, rows] of [
      [20, 5],
      [60, 16],
      [100, 30],
      [300, 90],
    ] as const) {
      for (const colour of [true, false]) {
        for (const view of [firstView, { ...firstView, showsHelp: true, chosen: 1 }]) {
          const lines = draw(scene(kids), view, { columns, rows, colour })
          // biome-ignore lint/suspicious/noControlCharactersInRegex: matches ANSI colour codes
          const plain = lines.map((line) => line.replaceAll(/\x1b\[[\d;]+m/g, ''))
          t.ok(lines.length <= rows, `${lines.length} of ${rows} lines`)
          t.ok(plain.every((line) => [...line].length <= columns))
          if (!colour) t.strictSame(lines, plain, 'no colours')
        }
      }
    }
  }
  const text = draw(
    scene([kid(1)]),
    { ...firstView, chosen: 1 },
    { columns: 90, rows: 30, colour: false },
  )
  t.match(text.join('\n'), /\noverloaded for 3s: /)
  t.match(text.join('\n'), /\n> +1 +101 /, 'the selected kid is marked without colour')
})

t.test('top: with 400 kids in trouble, the key figures fit on a small screen', async (t) => {
  const now = Date.now()
  const made = new MadeServer({ scene: 'trouble', kids: 400, requests: true })
  const scene = { report: made.status(now), samples: made.samples(now), events: [] }
  for (const columns of [40, 80]) {
    const text = (view: View, colour: boolean) =>
      draw(scene, view, { columns, rows: 24, colour }).join('\n')
    const plain = text(firstView, false)
    t.match(plain, /^preforkd shop {2}overloaded /)
    for (const fact of ['p99 2.3 s', '8.3% errors', /12\d waiting/, '21 blocked', '7 lost']) {
      t.match(plain, fact)
    }
    t.match(plain, /\n##!\+#+x#+/, 'one symbol per kid')
    t.match(
      text({ ...firstView, chosen: 440 }, false),
      /\n> ?440 /,
      'the selected kid is scrolled into view',
    )
    t.match(text({ ...firstView, showsHelp: true }, false), /\nEscape closes this help$/)
    const coloured = text(firstView, true)
    for (const fact of ['355 busy', '21 blocked', '7 lost', '8.3% errors (5xx)']) {
      // biome-ignore lint/suspicious/noControlCharactersInRegex: matches ANSI colour codes
      t.match(coloured.split(fact)[0], /\x1b\[[\d;]*38;5;\d+m$/, `${fact} has a colour`)
    }
  }
  t.match(draw(scene, firstView, { columns: 90, rows: 24, colour: false }).join('\n'), / req\/s /)
  const calm = new MadeServer({ scene: 'busy', kids: 4 })
  const report = { ...scene, report: calm.status(now), samples: calm.samples(now) }
  const lines = draw(report, firstView, { columns: 80, rows: 24, colour: true })
  t.match(lines.join('\n'), /\n\d+ connections\/s {2}0 waiting/, 'without requests')
  t.match(lines.join('\n'), / {2}0 shed|^0 lost/m, 'a counter that has not grown has no colour')
})

t.test('top: keys select and sort, and actions need a confirmation', async (t) => {
  const kids = [kid(1), kid(2, { rss: 9e7 }), kid(3)]
  const after = (view: View, ...keys: string[]) => {
    const type = ({ view: { question, ...rest } }: Pressed, key: string) =>
      press({ ...rest, question: question && { ...question, mayBeAnswered: true } }, key, kids)
    return keys.reduce<Pressed>(type, { view })
  }
  t.equal(after(firstView, 'down', 'down').view.chosen, 2)
  t.equal(after(firstView, 'up', 'down', 'down').view.chosen, 3)
  t.match(after(firstView, 'k').view.message, /select a kid first/)
  t.equal(after(firstView, 'k', 'down').view.message, '')
  const asked = after(firstView, 'down', 'k')
  t.match(asked.view.question?.text, /^kill kid 1 /)
  t.equal(asked.action, undefined)
  t.match(after(asked.view, 'y').action, { path: '/kids/1/kill' })
  t.strictSame(after(asked.view, 'n').action, undefined)
  t.match(after(firstView, 'down', 'c', 'y').action, { path: '/kids/1/recycle' })
  t.match(after(firstView, '+', 'y').action, { path: '/resize?by=+1' })
  t.match(after(firstView, 'r', 'y').action, { path: '/reload', takesTime: true })
  for (const key of ['r', '+', '-']) t.equal(after(firstView, key).action, undefined, key)
  const { view: typed } = press(firstView, 'r', kids)
  t.equal(press(typed, 'y', kids).action, undefined, 'an immediate y is ignored')
  t.equal(after(firstView, 'q').quits, true)
  t.equal(after(firstView, 'h').view.showsHelp, true)
  t.equal(after(firstView, 'h', 'escape').view.showsHelp, false)
  const inOrder = sorted([kid(1), kid(2, { state: 'late' })], { ...firstView, sort: 'state' })
  t.equal(inOrder[0]?.number, 2, 'by state, those in trouble come first')
  const byMemory = after(firstView, 's', 's', 's', 's').view
  t.equal(byMemory.sort, 'memory')
  t.strictSame(
    sorted(kids, byMemory).map(({ number }) => number),
    [2, 1, 3],
  )
})

t.test('ctl formatting: ages, sizes, sparklines and tables are compact', async (t) => {
  t.strictSame([0, 99_000, 100_000, 7.2e6, 2e8, 9e9].map(age), [
    '0s',
    '99s',
    '1m',
    '2h',
    '2d',
    '104d',
  ])
  t.strictSame([0, 1_500, 53_000_000, 2.5e12].map(size), ['-', '1.5k', '53M', '2.5T'])
  t.equal(spark([0, 1, 4, 8], 3), '▁▄█')
  t.equal(
    table(
      [
        { title: 'a', text: String },
        { title: 'bb', text: String, right: true },
      ],
      [1],
    ),
    'a  bb\n1   1\n',
  )
})

t.test('ctl kid: shows how long a kid has been blocked', async (t) => {
  const more = { connections: [], detachedConnections: [], ownMemory: 0, messages: undefined }
  const text = (changes: Partial<KidReport>) => kidText({ ...kid(1, changes), ...more }, now)
  t.match(text({ state: 'late', blockedSince: now - 12_000 }), /has been blocked for 12s\n$/)
  t.notMatch(text({}), 'event loop')
})

t.test('top: the main problem is in the first line', async (t) => {
  for (const [scene, wrong, where] of [
    ['errors', 'Requests are failing: POST /orders/*/pay', '502 POST /orders/*/pay, 840 in 14m'],
    ['machine', 'The machine is too busy', 'other programs are using the 4 CPU cores'],
    ['trouble', 'overloaded', 'all slots are in use'],
    ['busy', 'running', '2.3 s GET /report'],
  ] as const) {
    const made = new MadeServer({ scene, kids: 8, requests: true })
    const shown = { report: made.status(now), samples: made.samples(now), events: [] }
    const lines = draw(shown, firstView, { columns: 80, rows: 24, colour: false })
    t.match(lines[0], wrong)
    t.match(lines.join(' '), where)
    t.ok(lines.filter((line) => /^ +4\d /.test(line)).length >= 4, 'there is still room for kids')
  }
})
