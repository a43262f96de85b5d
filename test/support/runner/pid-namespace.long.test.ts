/** As root, the fault matrix runs in a PID namespace of its own, or skips the rows that need root. */

import { execFileSync, spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { confineIfRoot, isUnconfinedRoot } from './pid-namespace.mjs'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const skip = !isUnconfinedRoot() && 'needs root'
const canUnshare = spawnSync('unshare', ['--pid', '--fork', '--mount-proc', 'true']).status === 0

test('confineIfRoot: the command sees only its own processes, and keeps its exit code', {
  skip: skip || (!canUnshare && 'needs unshare'),
}, async (t) => {
  // The fields are the pid, the name, the state, the parent, the process group and the session.
  const script = 'echo /proc/[0-9]*; cut -d " " -f 4-6 /proc/$$/stat; exit 7'
  const [program = '', ...args] = confineIfRoot(['sh', '-c', script])
  const { stdout, status } = spawnSync(program, args, { encoding: 'utf8' })
  t.equal(stdout, '/proc/1 /proc/2\n1 1 1\n')
  t.equal(status, 7)
})

test('fault matrix: without a PID namespace, it skips the rows that need root', {
  skip,
}, async (t) => {
  const args = ['--import', 'tsx', 'test/suites/faults/main.ts', '--rows', '83,87']
  const env = { PATH: t.testdir() }
  const options = { cwd: root, env, encoding: 'utf8', stdio: 'pipe' } as const
  const stdout = execFileSync(process.execPath, [...args, '--columns', 'plain'], options)
  t.match(stdout, /^plain: without a PID namespace: 83 87$/m)
  t.notMatch(stdout, /^started /m)
})
