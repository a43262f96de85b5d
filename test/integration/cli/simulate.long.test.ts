/** `preforkd simulate`: its table, its chart, and its usage errors. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { assertCliFails, CliRun, runForStdout } from '../../support/harness/run.js'

const loadFlags = ['--rate', '100/s', '--service', '3ms cpu + 20ms wait', '--clients', '2000']

test('simulate command: --compare prints one row per combination, and --out draws a chart', async (t) => {
  const cwd = shortTempDirectory(t)
  const compareFlags = ['--compare', 'kids=2,4', '--compare', 'slots=1,8', '--out', 'a.svg']
  const table = await runForStdout(t, ['simulate', ...loadFlags, '--cores', '2', ...compareFlags], {
    cwd,
  })
  const lines = table.trimEnd().split('\n')
  t.notMatch(table, /.{81}/)
  t.match(lines[0], /wait, ms +latency, ms +busy, %/)
  const names = lines.slice(2, 6).map((line) => line.split(/ {2,}/)[0])
  t.strictSame(names, ['kids 2, slots 1', 'kids 2, slots 8', 'kids 4, slots 1', 'kids 4, slots 8'])
  t.match(lines[6], /^kids 2, slots 1: too few slots/)
  const svg = readFileSync(join(cwd, 'a.svg'), 'utf8')
  t.match(svg, /^<svg .*How long clients waited.*kids 4, slots 8.*<\/svg>$/s)
})

test('simulate: --target finds the smallest pool that meets it, and estimates its memory', async (t) => {
  const cwd = shortTempDirectory(t)
  writeFileSync(join(cwd, 'c.json'), '{ "handler": "h.js", "slots": 8, "maxAge": "1h" }')
  const target = ['--target', 'p99 wait < 5ms']
  const targetOutput = await runForStdout(
    t,
    ['simulate', ...loadFlags, ...target, '--memory', '60MB'],
    {
      cwd,
    },
  )
  const [, kids = ''] =
    /^(\d+) kids are enough; their memory use is \d+MB$/m.exec(targetOutput) ?? []
  t.ok(Number(kids) > 2 && Number(kids) < 9, targetOutput)
  const withConfigFile = await runForStdout(
    t,
    ['simulate', ...loadFlags, ...target, '--config', 'c.json'],
    { cwd },
  )
  t.match(withConfigFile, /^2 kids are enough; pass --memory to estimate their memory use$/m)
  const busyFlags = ['--rate', '900/s', '--service', '3ms cpu', '--cores', '2', '--clients', '2000']
  const unreachableRun = new CliRun(t, ['simulate', ...busyFlags, '--target', 'p99 wait < 5ms'], {
    cwd,
  })
  t.equal(await unreachableRun.end(t), 1)
  t.match(unreachableRun.stdout, /too few cores: more kids would not help/)
})

test('simulate command: --out does not replace a file that the simulation reads', async (t) => {
  const cwd = shortTempDirectory(t)
  for (const [text, ...flags] of [
    ['preforkd-load 1\n0 3 20\n', '--from', 'a.json'],
    ['3\n', '--rate', '9/s', '--compare', 'service=1ms cpu,1ms cpu + a.json wait'],
    ['{ "handler": "h.js" }', ...loadFlags, '--config', 'a.json'],
  ] as const) {
    writeFileSync(join(cwd, 'a.json'), text)
    const run = new CliRun(t, ['simulate', ...flags, '--out', './a.json'], { cwd })
    t.equal(await run.end(t), 2)
    t.match(run.stderr, '--out ./a.json is an input of this simulation')
    t.equal(readFileSync(join(cwd, 'a.json'), 'utf8'), text)
  }
})

test('simulate command: invalid input gets a one-sentence error', async (t) => {
  for (const [argv, message] of [
    [[], "simulate requires a load: --rate 300/s --service '3ms cpu + 20ms wait', or --from FILE"],
    [
      [...loadFlags, '--from', 'x'],
      '--from and --rate cannot be combined: the file defines the load',
    ],
    [
      [...loadFlags, '--compare', 'kidz=1'],
      '--compare must look like kids=4,8, but there is no option kidz, did you mean kids?',
    ],
    [
      [...loadFlags, '--compare', 'kids=1', '--kids', '2'],
      '--kids and --compare kids=1 cannot be combined',
    ],
    [
      [...loadFlags, '--target', 'p99 wait < 5ms', '--kids', '2'],
      '--target and --kids cannot be combined: --target determines the number of kids',
    ],
    [[...loadFlags, '--cores', '0'], '--cores must be a whole number from 1 to 1024, not "0"'],
  ] as const) {
    await assertCliFails(t, ['simulate', ...argv], 2, message)
  }
})
