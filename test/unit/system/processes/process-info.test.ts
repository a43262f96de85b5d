/** Tests what src/system reads from /proc about another process. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { childPids, listPids } from '../../../../src/system/processes/proc.js'
import {
  readCommandLine,
  readInitialVariable,
  readProcessTitle,
  readSocketInodes,
} from '../../../../src/system/processes/process-info.js'

const skip = process.platform !== 'linux' && 'requires /proc'

t.test(
  'process-info: describes a running process, and nothing after its exit',
  { skip },
  async (t) => {
    const env = { PATH: process.env.PATH, NOT_NAME: 'other', NAME: 'a=b', EMPTY: '' }
    const child = spawn('cat', ['-u'], { env })
    const exited = once(child, 'exit')
    t.teardown(() => child.kill())
    const pid = child.pid as number
    child.stdin.write('up')
    await once(child.stdout, 'data')

    t.ok(listPids().includes(pid), 'it is among all processes')
    t.ok(childPids(process.pid).includes(pid), 'it is a child of this one')
    t.strictSame(readCommandLine(pid).slice(0, 2), ['cat', '-u'])
    t.equal(readProcessTitle(pid), 'cat')
    t.strictSame(
      ['NAME', 'EMPTY', 'NAM'].map((name) => readInitialVariable(pid, name)),
      ['a=b', '', undefined],
    )
    t.equal(readSocketInodes(pid, 2)?.length, 2, 'only the sockets of stdin and stdout are read')

    child.stdin.end()
    await exited
    t.equal(readProcessTitle(pid), '')
    t.strictSame(readSocketInodes(pid, 2), [])
    t.throws(() => readCommandLine(pid), { code: 'ENOENT' })
  },
)
