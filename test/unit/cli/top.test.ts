/** The screen of `preforkd top`: what each key does, and that it fits every terminal size. */

import t from 'tap'
import { formatKidDetails } from '../../../src/cli/ctl/format-reports.js'
import { drawSparkline } from '../../../src/cli/ctl/top-header.js'
import { renderScreen, type ScreenData } from '../../../src/cli/ctl/top-screen.js'
import {
  handleKey,
  initialView,
  type KeyResult,
  sortKids,
  type ViewState,
} from '../../../src/cli/ctl/top-view.js'
import { formatTable } from '../../../src/common/columns.js'
import type { KidReport } from '../../../src/features/admin/report/report.js'
import { kidReport, now, statusResponse } from '../../support/fakes/fixed-reports.js'
import { FakeServer } from '../../support/fakes/status-page/reports.js'

function screenData(kids: readonly KidReport[]): ScreenData {
  const report = statusResponse({ kids: [...kids], overloadToldSince: now - 3_000 })
  const event = { id: 1, kind: 'gone', at: now, kid: 1, code: 0 }
  return { report, samples: [], events: Array.from({ length: 9 }, () => event) }
}

t.test('top: the screen fits every terminal size, with and without color', async (t) => {
  const manyKids = Array.from({ length: 99 }, (_, i) =>
    kidReport(i + 1, { label: 'x'.repeat(200) }),
  )
  for (const kids of [[], [kidReport(1)], manyKids]) {
    for (const [columns, rows] of [
      [20, 5],
      [60, 16],
      [100, 30],
      [300, 90],
    ] as const) {
      for (const hasColour of [true, false]) {
        for (const view of [initialView, { ...initialView, showsHelp: true, selectedKid: 1 }]) {
          const lines = renderScreen(screenData(kids), view, {
            columns,
            rows,
            hasColors: hasColour,
          })
          // biome-ignore lint/suspicious/noControlCharactersInRegex: matches ANSI colour codes
          const plainLines = lines.map((line) => line.replaceAll(/\x1b\[[\d;]+m/g, ''))
          t.ok(lines.length <= rows, `${lines.length} of ${rows} lines`)
          t.ok(plainLines.every((line) => [...line].length <= columns))
          if (!hasColour) t.strictSame(lines, plainLines, 'no colours')
        }
      }
    }
  }
  const text = renderScreen(
    screenData([kidReport(1)]),
    { ...initialView, selectedKid: 1 },
    { columns: 90, rows: 30, hasColors: false },
  )
  t.match(text.join('\n'), /\noverloaded for 3s: /)
  t.match(text.join('\n'), /\n> +1 +101 /, 'the selected kid is marked without colour')
})

t.test('top: with 400 kids in trouble, the key figures fit on a small screen', async (t) => {
  const now = Date.now()
  const fakeServer = new FakeServer({ scene: 'trouble', kids: 400, requests: true })
  const scene = {
    report: fakeServer.status(now),
    samples: fakeServer.samples(now),
    events: [],
  }
  for (const columns of [40, 80]) {
    const text = (view: ViewState, hasColors: boolean) =>
      renderScreen(scene, view, { columns, rows: 24, hasColors }).join('\n')
    const plainText = text(initialView, false)
    t.match(plainText, /^preforkd shop\s+Requests are failing/)
    for (const fact of ['p99 2.3 s', '8.3% errors', /12\d waiting/, '21 blocked', '7 lost']) {
      t.match(plainText, fact)
    }
    t.match(plainText, /\n##!\+#+x#+/, 'one symbol per kid')
    t.match(
      text({ ...initialView, selectedKid: 440 }, false),
      /\n> ?440 /,
      'the selected kid is scrolled into view',
    )
    t.match(text({ ...initialView, showsHelp: true }, false), /\nEscape closes this help$/)
    const colouredText = text(initialView, true)
    for (const fact of ['355 busy', '21 blocked', '7 lost', '8.3% errors (5xx)']) {
      // biome-ignore lint/suspicious/noControlCharactersInRegex: matches ANSI colour codes
      t.match(colouredText.split(fact)[0], /\x1b\[[\d;]*38;5;\d+m$/, `${fact} has a colour`)
    }
  }
  t.match(
    renderScreen(scene, initialView, { columns: 90, rows: 24, hasColors: false }).join('\n'),
    / req\/s /,
  )
  const calmServer = new FakeServer({ scene: 'busy', kids: 4 })
  const report = {
    ...scene,
    report: calmServer.status(now),
    samples: calmServer.samples(now),
  }
  const lines = renderScreen(report, initialView, { columns: 80, rows: 24, hasColors: true })
  t.match(lines.join('\n'), /\n\d+ connections\/s {2}0 waiting/, 'without requests')
  t.match(lines.join('\n'), / {2}0 shed|^0 lost/m, 'a counter that has not grown has no colour')
})

t.test('top: keys select and sort, and actions need a confirmation', async (t) => {
  const kids = [kidReport(1), kidReport(2, { rss: 9e7 }), kidReport(3)]
  const afterKeys = (view: ViewState, ...keys: string[]) => {
    const type = ({ view: { pendingConfirmation, ...rest } }: KeyResult, key: string) =>
      handleKey(
        {
          ...rest,
          pendingConfirmation: pendingConfirmation && {
            ...pendingConfirmation,
            acceptsAnswer: true,
          },
        },
        key,
        kids,
      )
    return keys.reduce<KeyResult>(type, { view })
  }
  t.equal(afterKeys(initialView, 'down', 'down').view.selectedKid, 2)
  t.equal(afterKeys(initialView, 'up', 'down', 'down').view.selectedKid, 3)
  t.match(afterKeys(initialView, 'k').view.message, /select a kid first/)
  t.equal(afterKeys(initialView, 'k', 'down').view.message, '')
  const confirmView = afterKeys(initialView, 'down', 'k')
  t.match(confirmView.view.pendingConfirmation?.text, /^kill kid 1 /)
  t.equal(confirmView.action, undefined)
  t.match(afterKeys(confirmView.view, 'y').action, { path: '/kids/1/kill' })
  t.strictSame(afterKeys(confirmView.view, 'n').action, undefined)
  t.match(afterKeys(initialView, 'down', 'c', 'y').action, { path: '/kids/1/recycle' })
  t.match(afterKeys(initialView, '+', 'y').action, { path: '/resize?by=+1' })
  t.match(afterKeys(initialView, 'r', 'y').action, { path: '/reload', isLongRunning: true })
  for (const key of ['r', '+', '-']) t.equal(afterKeys(initialView, key).action, undefined, key)
  const { view: typed } = handleKey(initialView, 'r', kids)
  t.equal(handleKey(typed, 'y', kids).action, undefined, 'an immediate y is ignored')
  t.equal(afterKeys(initialView, 'q').shouldQuit, true)
  t.equal(afterKeys(initialView, 'h').view.showsHelp, true)
  t.equal(afterKeys(initialView, 'h', 'escape').view.showsHelp, false)
  const inOrder = sortKids([kidReport(1), kidReport(2, { state: 'late' })], {
    ...initialView,
    sort: 'state',
  })
  t.equal(inOrder[0]?.number, 2, 'by state, those in trouble come first')
  const byMemory = afterKeys(initialView, 's', 's', 's', 's').view
  t.equal(byMemory.sort, 'memory')
  t.strictSame(
    sortKids(kids, byMemory).map(({ number }) => number),
    [2, 1, 3],
  )
})

t.test('ctl formatting: sparklines and tables are compact', async (t) => {
  t.equal(drawSparkline([0, 1, 4, 8], 3), '▁▄█')
  t.equal(
    formatTable(
      [
        { title: 'a', text: String },
        { title: 'bb', text: String, isRightAligned: true },
      ],
      [1],
    ),
    'a  bb\n1   1\n',
  )
})

t.test('ctl kid: shows how long a kid has been blocked', async (t) => {
  const extraFields = {
    connections: [],
    detachedConnections: [],
    ownMemory: 0,
    messages: undefined,
  }
  const text = (changes: Partial<KidReport>) =>
    formatKidDetails({ ...kidReport(1, changes), ...extraFields }, now)
  t.match(text({ state: 'late', blockedSince: now - 12_000 }), /has been blocked for 12s\n$/)
  t.notMatch(text({}), 'event loop')
})

t.test('top: the main problem is in the first line', async (t) => {
  for (const [scene, headline, detail] of [
    ['errors', 'Requests are failing: POST /orders/*/pay', '502 POST /orders/*/pay, 840 in 14m'],
    ['machine', 'The machine is too busy', 'other programs are using the 4 CPU cores'],
    ['trouble', 'Requests are failing', 'all kids are busy'],
    ['busy', 'Serving', '2.3 s GET /report'],
  ] as const) {
    const fakeServer = new FakeServer({ scene, kids: 8, requests: true })
    const shownData = {
      report: fakeServer.status(now),
      samples: fakeServer.samples(now),
      events: [],
    }
    const lines = renderScreen(shownData, initialView, { columns: 80, rows: 24, hasColors: false })
    t.match(lines[0], headline)
    t.match(lines.join(' '), detail)
    t.ok(lines.filter((line) => /^ +4\d /.test(line)).length >= 4, 'there is still room for kids')
  }
})
