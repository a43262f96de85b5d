/**
 * `preforkd conform`: the built-in kid passes every case; the output for failing kids; usage
 * errors.
 */

import { readFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { parseFlags } from '../../../src/cli/flags.js'
import { UsageError } from '../../../src/common/errors.js'
import { cases } from '../../../src/tools/conform/cases.js'
import { CliRun, fixture } from '../../support/harness/run.js'

/** Generous timeouts, so that a busy machine does not fail the kid. */
const longTimeouts = ['--accept-timeout', '10s', '--done-timeout', '20s', '--ready-timeout', '30s']

/** Runs `preforkd conform` and returns its output lines and exit code. */
async function conform(t: Test, args: readonly string[]) {
  const run = new CliRun(t, ['conform', ...args], {
    env: { BAD_KIDS: Array.from({ length: 40 }, (_, i) => i + 1).join(',') },
  })
  const code = await run.end(t, 120_000)
  t.equal(run.stderr, '')
  return { code, lines: run.stdout.trimEnd().split('\n') }
}

test('conform command: the built-in kid passes every case', async (t) => {
  const handler = fixture('../../../examples/echo/handler.js')
  const { code, lines } = await conform(t, ['--handler', handler, '--slots', '2', ...longTimeouts])
  t.match(lines[0], /^ok {3}the first line is idle SLOTS \(2 slots, after \d+ ms\)$/)
  t.strictSame(
    lines.map((line) => line.replace(/ \(.*/, '')),
    [
      ...cases.slice(0, -1).map(({ title }) => `ok   ${title}`),
      `skip ${cases.at(-1)?.title}: this is preforkd's own kid`,
      `${cases.length - 1} passed, 0 failed, 1 skipped`,
    ],
  )
  t.equal(code, 0)
})

test('conform command: stops after a kid fails to come up, and shows its output', async (t) => {
  const kid = `${process.execPath} ${fixture('kids/exits-on-boot.js')}`
  const { code, lines } = await conform(t, ['--kid', kid])
  t.strictSame(lines, [
    `FAIL ${cases[0]?.title}: expected "idle SLOTS", but it sent nothing, and exited with code 7`,
    '     the kid wrote: I cannot find my socks',
    `0 passed, 1 failed, 0 skipped, ${cases.length - 1} not run, because the kid does not start`,
  ])
  t.equal(code, 1)
})

test('conform --only: runs the cases whose title contains the text', async (t) => {
  const handler = fixture('../../../examples/echo/handler.js')
  const only = ['--only', 'split across']
  t.strictSame(await conform(t, ['--handler', handler, ...only, ...longTimeouts]), {
    code: 0,
    lines: ['ok   a command split across writes', '1 passed, 0 failed, 0 skipped'],
  })
})

/** Returns the usage error for these flags, without starting a kid. */
async function usageError(...argv: string[]): Promise<string> {
  try {
    const flags = parseFlags(['conform', ...argv])
    if (flags.action === 'run') await flags.run()
    return 'nothing'
  } catch (error) {
    if (error instanceof UsageError) return error.message
    throw error
  }
}

test('conform command: has its own flags, and reports misuse in one sentence', async (t) => {
  const kid = ['--kid', 'true']
  t.equal(parseFlags(['conform', ...kid, '--send', 'x']).action, 'run')
  const help = parseFlags(['conform', '--help'])
  t.match(help, { action: 'print', text: /^Usage: preforkd conform --kid COMMAND/ })
  for (const [argv, message] of [
    [[], 'conform needs a kid to test: --kid COMMAND or --handler FILE'],
    [['--kidd', 'x'], "unknown option '--kidd', did you mean --kid?"],
    [['--kid'], '--kid requires a value'],
    [[...kid, '--listen', '1'], "unknown option '--listen'"],
    [
      ['--kid', 'python3', 'kid.py'],
      `unexpected argument "kid.py": a command with arguments needs quotes, as in --kid 'python3 kid.py'`,
    ],
    [
      [...kid, '--handler', 'h.js'],
      "--kid and --handler cannot be combined: --handler is for preforkd's own kid",
    ],
    [
      [...kid, '--slots', '2'],
      "--kid and --slots cannot be combined: --slots is for preforkd's own kid",
    ],
    [[...kid, '--only', 'tea'], '--only must be part of a case\'s title, not "tea"'],
    [
      [...kid, '--done-timeout', 'soon'],
      '--done-timeout must be a duration with a unit, such as 500ms, 5s, 2m or 1h, not "soon"',
    ],
    [
      ['--handler', 'h.js', '--slots', 'many'],
      '--slots must be a whole number from 1 to 10000, not "many"',
    ],
  ] as const) {
    t.equal(await usageError(...argv), message)
  }
})

test('conform command: every flag in docs/reference/protocol.md exists', async (t) => {
  const help = parseFlags(['conform', '--help'])
  const page = readFileSync(fixture('../../../docs/reference/protocol.md'), 'utf8')
  const helpText = help.action === 'print' ? help.text : ''
  const flags = [...page.matchAll(/preforkd conform (.*)/g)].flatMap(
    ([, args = '']) => args.match(/--[a-z-]+/g) ?? [],
  )
  t.ok(flags.length > 0)
  for (const flag of flags) t.match(helpText, ` ${flag}`)
})
