/**
 * An inventory of everything that a kid inherits, read from /proc. Anything unlisted fails the
 * test, so that someone has to decide about it.
 */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { test } from 'tap'
import { idleKidFds, listOpenFds, waitUntil } from '../../support/harness/processes.js'
import { userNobody } from './another-user.js'
import {
  environmentOf,
  killBareCli,
  protocolVariables,
  startBareCli,
  userVariables,
} from './bare-start.js'
import { sessionOf } from './procfs.js'

const skipReason =
  (process.platform !== 'linux' && 'needs /proc') || (process.geteuid?.() !== 0 && 'needs root')

const readProcFile = (pid: number, file: string) => readFileSync(`/proc/${pid}/${file}`, 'utf8')

/** Parses /proc/PID/status. */
function statusOf(pid: number): Record<string, string> {
  const rows = readProcFile(pid, 'status').trim().split('\n')
  return Object.fromEntries(rows.map((row) => row.split(/:\s*/, 2)))
}

/** Fields of /proc/PID/status that are only statistics and grant nothing. */
const statisticFields =
  /^(Name|State|Pid|PPid|Tgid|Ngid|NS\w+|Kthread|FDSize|Vm\w+|Rss\w+|HugetlbPages|Threads|SigQ|CoreDumping|\w+_ctxt_switches)$/

/** Fields that a kid must share with its parent. */
const inheritedFields =
  /^(Umask|Speculation\w+|Cpus_allowed\w*|Mems_allowed\w*|THP_enabled|untag_mask|x86_Thread_features\w*)$/

const { uid, gid, env: userEnv } = userNobody()

const emptyMask = '0'.repeat(16)

void test('kid inventory: a kid of another user has only the expected resources and privileges', {
  skip: skipReason,
}, async (t) => {
  const run = await startBareCli(t, ['--kid', 'sleep 60', '--user', 'nobody'], {
    env: { ...userVariables, SSH_AUTH_SOCK: '/run/agent' },
    strays: [20],
    before: "trap '' USR1 HUP PIPE; renice -n 3 $$ >/dev/null; ulimit -c 7",
  })
  const { pid: parent, kid } = run
  await waitUntil(() => readProcFile(kid, 'comm') === 'sleep\n', 'its program')

  await t.test(
    'kid inventory: has only the expected descriptors and environment variables',
    async (t) => {
      t.match(listOpenFds(kid), idleKidFds)
      t.equal(listOpenFds(kid).length, idleKidFds.length)
      // The shell that runs the command adds PWD.
      const { PWD: _, ...env } = environmentOf(kid)
      t.strictSame(env, { ...userVariables, ...userEnv, ...protocolVariables(kid) })
    },
  )

  await t.test('kid inventory: has its own session, and no terminal', async (t) => {
    t.strictSame(sessionOf(kid), { group: kid, session: kid, terminal: 0, nice: 3 })
    t.equal(sessionOf(parent).nice, 3)
  })

  await t.test(
    'kid inventory: has the expected privileges, signal masks and seccomp filters',
    async (t) => {
      const parentStatus = statusOf(parent)
      const expected: Record<string, string | undefined> = {
        Uid: Array(4).fill(uid).join('\t'),
        Gid: Array(4).fill(gid).join('\t'),
        Groups: `${gid}`,
        TracerPid: '0',
        SigPnd: emptyMask,
        ShdPnd: emptyMask,
        SigBlk: emptyMask,
        SigIgn: emptyMask,
        SigCgt: emptyMask,
        CapInh: emptyMask,
        CapPrm: emptyMask,
        CapEff: emptyMask,
        CapBnd: emptyMask,
        CapAmb: emptyMask,
        NoNewPrivs: '1',
        Seccomp: '2',
        Seccomp_filters: `${Number(parentStatus.Seccomp_filters) + 1}`,
      }
      for (const [name, value] of Object.entries(statusOf(kid))) {
        if (statisticFields.test(name)) continue
        const expectedValue = inheritedFields.test(name) ? parentStatus[name] : expected[name]
        t.equal(value.trim(), expectedValue ?? 'no such line: decide what a kid may have', name)
      }
    },
  )

  await t.test(
    'kid inventory: has the same limits, cgroups and namespaces as the parent',
    async (t) => {
      t.equal(readProcFile(kid, 'limits'), readProcFile(parent, 'limits'))
      t.match(readProcFile(kid, 'limits'), /^Max core file size +\d+ +\d+ /m)
      t.equal(readProcFile(kid, 'cgroup'), readProcFile(parent, 'cgroup'))
      t.equal(readProcFile(kid, 'oom_score_adj'), readProcFile(parent, 'oom_score_adj'))
      t.equal(readProcFile(kid, 'personality'), readProcFile(parent, 'personality'))
      for (const name of readdirSync(`/proc/${parent}/ns`)) {
        const [ours, parents] = [kid, parent].map((pid) => readlinkSync(`/proc/${pid}/ns/${name}`))
        t.equal(ours, parents, name)
      }
    },
  )
  await killBareCli(run)
})
