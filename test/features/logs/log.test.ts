/** The log at its end, in a process of its own since it is that process's standard error; run with the other tests. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

const module = new URL('../../../.tap/src/features/logs/in-parent.js', import.meta.url).href

/** Logs a line, closes the log, and logs another; the exit code and standard error of the process that does. */
function logsBeyondItsEnd(file?: string) {
  const program = `
    import { openLog } from '${module}'
    const log = openLog({ logLevel: 'info', logFile: ${JSON.stringify(file)} })
    log.logger.info('before')
    await log.close()
    log.logger.error('after')
  `
  const args = ['--input-type=module', '-e', program]
  return spawnSync(process.execPath, args, { encoding: 'utf8', env: { PATH: process.env.PATH } })
}

t.test('what is logged after the end is dropped, and harms nobody', async (t) => {
  for (const file of [undefined, join(t.testdir(), 'log')]) {
    const { status, stderr } = logsBeyondItsEnd(file)
    t.equal(status, 0)
    if (file !== undefined) t.equal(stderr, '')
    t.match(file === undefined ? stderr : readFileSync(file, 'utf8'), /^.*"msg":"before".*\n$/)
  }
})
