/** Which servers the rollback of a list skips. */

import { test } from 'tap'
import {
  chooseSkippedInRollback,
  type RollbackCandidate,
} from '../../../../src/cli/ctl/list-rollback.js'

/**
 * `history` has the current and the previous release. `b2` is release b, deployed at time 2.
 * A scheduled run has only followed the symlink to `b2?`.
 */
function server(name: string, history: string, path = '/current'): RollbackCandidate {
  const [current = '', previous] = history.split(' ')
  const parse = (text: string) => ({
    target: text.slice(0, 1),
    at: Number(text[1]),
    isFollowed: text.endsWith('?'),
  })
  return {
    name,
    symlinks: [{ path, current: parse(current), previous: previous ? parse(previous) : undefined }],
  }
}

const web = server('web', 'b2 a1')
const mail = server('mail', 'c3 b2')
const rows: [situation: string, servers: RollbackCandidate[], skipped: string[]][] = [
  ['all took the release', [server('web', 'c4 b2'), mail], []],
  ['one missed the release', [web, mail], ['web']],
  ['one missed the first deploy', [server('web', 'b2'), mail], ['web']],
  ['a second rollback of one', [web, server('mail', 'b2 c3')], ['web']],
  ['a second rollback of all', [server('web', 'a1 c4'), server('mail', 'b2 c3')], []],
  ['one was rolled back by name', [server('web', 'b2 c3'), mail], ['web']],
  ['one returned by a reload', [web, server('mail', 'b4 c3')], ['web']],
  ['two directories take turns', [web, server('mail', 'a3 b2')], ['web']],
  ['a job has followed the symlink back', [web, server('job', 'a3? b1?')], ['job']],
  ['a job followed it before the deploy', [web, server('job', 'b1? a0')], []],
  ['only a job has taken the release', [web, server('job', 'c3? b2')], ['web']],
  ['nothing was deployed', [server('job', 'a3? b1?')], []],
  ['different symlinks', [web, server('mail', 'c3 b2', '/other')], []],
  ['no symlink is reported', [{ name: 'web', symlinks: [] }, mail], []],
  ['a canary', [{ ...web, trial: 'canary' }, mail], ['mail']],
  ['a check in a reload of all', [{ ...web, trial: 'check' }, mail], []],
  ['a check in a reload of one', [{ ...web, trial: 'check' }, server('mail', 'b2 a1')], ['mail']],
]

test('chooseSkippedInRollback: only the servers of the last deploy are rolled back', async (t) => {
  for (const [situation, servers, skipped] of rows)
    t.strictSame([...chooseSkippedInRollback(servers).keys()], skipped, situation)
})
