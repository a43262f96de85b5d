/** Parsing /proc/PID/stat. */

import { execFileSync, spawnSync } from 'node:child_process'
import t from 'tap'
import { pagesToBytes, readProcessStat } from '../../src/system/processes/stat.js'

const skip = process.platform !== 'linux' && 'needs /proc'

t.test(
  'readProcessStat: handles parentheses and spaces in the process name',
  { skip },
  async (t) => {
    const { title } = process
    t.teardown(() => {
      process.title = title
    })
    process.title = 'a) Z 1 (b'
    t.match(readProcessStat('self'), { state: 'R', parent: process.ppid })
  },
)

t.test('readProcessStat: returns undefined for a process that has exited', { skip }, async (t) => {
  t.equal(readProcessStat(spawnSync('true').pid), undefined)
})

t.test("pagesToBytes: uses the system's page size", async (t) => {
  t.equal(pagesToBytes(2), 2 * Number(execFileSync('getconf', ['PAGESIZE'], { encoding: 'utf8' })))
})
