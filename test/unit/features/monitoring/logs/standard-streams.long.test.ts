/** Stdout and stderr follow a log file that they write to, when it is reopened. */

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'

const moduleUrl = new URL(
  '../../../../../.tap/src/features/monitoring/logs/system/standard-streams.js',
  import.meta.url,
)

const script = `
  import { execSync } from 'node:child_process'
  import { openSync, writeSync } from 'node:fs'
  import { moveStdioToNewFile, redirectOutput } from '${moduleUrl}'
  const [first, second, other] = ['first', 'second', 'other'].map((name) => openSync(name, 'a'))
  redirectOutput(first)
  moveStdioToNewFile(other, second)
  writeSync(1, 'out ')
  writeSync(2, 'err')
  moveStdioToNewFile(first, second)
  writeSync(2, 'err ')
  execSync('echo child', { stdio: 'inherit' })`

test('moveStdioToNewFile: redirects only the standard streams that write to the old log file', async (t) => {
  const cwd = shortTempDirectory(t)
  execFileSync(process.execPath, ['--input-type=module', '-e', script], { cwd })
  const contents = ['first', 'second'].map((name) => readFileSync(join(cwd, name), 'utf8'))
  t.strictSame(contents, ['out err', 'err child\n'])
})
