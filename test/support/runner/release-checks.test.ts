/** The table of `npm run suite -- release` never reports a check as passed that did not run. */

import { test } from 'tap'
import { formatResults, judgeCheck, listChecks } from './release-checks.mjs'

test('judgeCheck: only a complete run with exit code 0 has passed', async (t) => {
  const withoutAll = 'skipped: the suites of node, node, ws: --suites DIR says where they are'
  const withoutKoa = 'suite of ws: ...\nskipped: the suite of koa: not in /s with all it needs'
  for (const [name, status, signal, output, verdict, note] of [
    ['drain', 0, null, '', 'passed'],
    ['drain', 1, null, '', 'failed', 'exit code 1'],
    ['drain', null, 'SIGKILL', '', 'failed', 'SIGKILL'],
    ['drain', null, 'SIGINT', '', 'not run', 'interrupted'],
    ['distant', 0, null, '', 'passed'],
    ['distant', 0, null, 'skipped: needs root', 'not run', 'needs root'],
    ['conformance', 0, null, withoutAll, 'passed'],
    ['third-party', 0, null, 'suite of ws: ...', 'passed'],
    ['third-party', 0, null, withoutAll, 'not run', '--suites has no checkout of node, ws'],
    ['third-party', 0, null, withoutKoa, 'not run', '--suites has no checkout of koa'],
    ['third-party', 1, null, withoutKoa, 'failed', 'exit code 1'],
  ] as const) {
    const result = judgeCheck(name, { status, signal, output })
    t.strictSame([result.verdict, result.note], [verdict, note], `${name} ${status ?? signal}`)
  }
})

test('formatResults: a check without a result is shown as not run', async (t) => {
  const table = formatResults(listChecks(undefined).slice(0, 3), {
    'nodes-22': { verdict: 'passed', seconds: 75 },
    'nodes-24': { verdict: 'failed', seconds: 1_800, note: 'exit code 1' },
  })
  t.strictSame(table.split('\n'), [
    'nodes-22     passed      75 s',
    'nodes-24     failed    1800 s  exit code 1',
    'nodes-26     not run',
  ])
})

test('listChecks: includes the suites that nothing else runs', async (t) => {
  const commands = listChecks(undefined).map(({ suite }) => suite.join(' '))
  for (const name of ['recipes', 'sessions', 'reloads', 'heaps'])
    t.ok(commands.includes(name), name)
})
