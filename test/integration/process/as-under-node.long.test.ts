/**
 * Runs small programs under `node` and under preforkd, and compares what they observe. A difference
 * is a bug, unless the table "What differs" of docs/reference/apps.md names the observation.
 */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type Test, test } from 'tap'
import { freePorts, shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { cliPath, fixture, TestProcess } from '../../support/harness/test-process.js'

interface Row {
  /** Below test/support/fixtures/compared. */
  readonly file: string
  /** Flags of Node.js. */
  readonly flags?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly skip?: string | false
}

/** A program may use so many ports, from `PORT` on. */
const portsPerProgram = 10
const cwd = fixture('compared')
const requireHookArgs = ['-r', join(cwd, 'hook.cjs')]
const importPreloadArgs = ['--import', join(cwd, 'preload.mjs')]
const detectsSyntax = Reflect.get(process.features, 'require_module') === true

const rows: readonly Row[] = [
  { file: 'module.cjs' },
  { file: 'module.cjs', flags: requireHookArgs },
  { file: 'module.cjs', flags: [...requireHookArgs, ...importPreloadArgs] },
  { file: 'module.cjs', env: { NODE_OPTIONS: importPreloadArgs.join('=') } },
  { file: 'module.cjs', flags: ['--import=tsx'] },
  { file: 'module.mjs', flags: requireHookArgs },
  { file: 'module.mjs', flags: ['--import=tsx'] },
  { file: 'esm-package' },
  { file: 'typeless/main', skip: !detectsSyntax && 'this Node.js does not detect ESM syntax' },
  { file: 'hooked.typed', flags: requireHookArgs },
  { file: 'hooked.typed', env: { NODE_OPTIONS: requireHookArgs.join(' ') } },
  { file: 'process.cjs' },
  { file: 'signals.cjs' },
  { file: 'net.cjs' },
  { file: 'listen.cjs' },
  { file: 'http.cjs' },
  { file: 'dgram.cjs' },
  { file: 'cluster.cjs' },
  { file: 'cluster.cjs', flags: requireHookArgs },
  { file: 'threads.cjs' },
  { file: 'threads.cjs', flags: requireHookArgs },
]

/** The code spans in the first column of the table. */
function documentedDifferences(): Set<string> {
  const page = readFileSync(new URL('../../../docs/reference/apps.md', import.meta.url), 'utf8')
  const section = page.split(/^## /m).find((text) => text.startsWith('What differs')) ?? ''
  const cells = section.match(/^\|[^|]+/gm) ?? []
  return new Set(
    cells.flatMap((cell) => [...cell.matchAll(/`(.+?)`/g)].map(([, name]) => `${name}`)),
  )
}

async function observe(t: Test, row: Row, runner: readonly string[], port: number) {
  const report = join(shortTempDirectory(t), 'report')
  const command = [
    process.execPath,
    ...runner,
    ...(row.flags ?? []),
    join(cwd, row.file),
    '-a',
    'b',
  ]
  const run = new TestProcess(command, {
    cwd,
    env: { ...row.env, PORT: `${port}`, REPORT: report },
  })
  t.teardown(() => run.killAll())
  await waitUntil(() => existsSync(report) || run.exit !== undefined, 'the report').catch(() => {})
  if (!existsSync(report))
    throw new Error(`no report from ${command.join(' ')}:\n${run.outputTail}`)
  await run.signalAndWait('SIGTERM')
  return JSON.parse(readFileSync(report, 'utf8')) as Record<string, unknown>
}

const knownDifferences = documentedDifferences()
/** For each observation, whether it differed in any row. */
const hasDiffered = new Map<string, boolean>()

for (const row of rows) {
  const { file, flags = [], env = {}, skip = false } = row
  const commandWords = [...Object.entries(env).map((pair) => pair.join('=')), ...flags, file]
  const title = `as under node: ${commandWords.join(' ').replaceAll(`${cwd}/`, '')}`
  test(title, { skip }, async (t) => {
    const port = await freePorts(portsPerProgram)
    const plainNodeReport = await observe(t, row, [], port)
    const toKidFd = await observe(t, row, [cliPath, '--no-config', '--kids', '1'], port)
    t.strictSame(Object.keys(toKidFd), Object.keys(plainNodeReport), 'the same observations')
    for (const [name, expected] of Object.entries(plainNodeReport)) {
      // An error without a code is a mistake in the program, which would be the same in both.
      t.notMatch(JSON.stringify(expected), /^"throws \w*Error/, `${name} can be observed`)
      const isDifferent = !isDeepStrictEqual(toKidFd[name], expected)
      hasDiffered.set(name, isDifferent || hasDiffered.get(name) === true)
      if (!knownDifferences.has(name)) t.strictSame(toKidFd[name], expected, name)
    }
  })
}

test('docs/reference/apps.md: every difference from plain node that it lists still exists', async (t) => {
  const staleDifferences = [...knownDifferences].filter((name) => hasDiffered.get(name) === false)
  t.strictSame(staleDifferences, [])
})
