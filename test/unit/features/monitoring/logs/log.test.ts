/** Closing the log. It runs in a child process, because the log is that process's stderr. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

const logModuleUrl = new URL(
  '../../../../../.tap/src/features/monitoring/logs/in-parent.js',
  import.meta.url,
).href

/**
 * Runs a process that logs a line, closes the log, and logs another. Returns its exit code and
 * stderr.
 */
function logAfterClose(file?: string) {
  const program = `
    import { openLog } from '${logModuleUrl}'
    const log = openLog({ logLevel: 'info', logFile: ${JSON.stringify(file)} })
    log.logger.info('before')
    await log.close()
    log.logger.error('after')
  `
  const args = ['--input-type=module', '-e', program]
  return spawnSync(process.execPath, args, { encoding: 'utf8', env: { PATH: process.env.PATH } })
}

t.test('log: a line that is logged after close is dropped harmlessly', async (t) => {
  for (const file of [undefined, join(t.testdir(), 'log')]) {
    const { status, stderr } = logAfterClose(file)
    t.equal(status, 0)
    if (file !== undefined) t.equal(stderr, '')
    t.match(file === undefined ? stderr : readFileSync(file, 'utf8'), /^.*"msg":"before".*\n$/)
  }
})
