/**
 * An inventory of everything that a kid inherits, read from /proc. Anything unlisted fails the
 * test, so that someone has to decide about it.
 */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { test } from 'tap'
import { descriptorsOf, descriptorsOfKid, until } from '../harness/processes.js'
import { userNobody } from './another-user.js'
import { end, environmentOf, ofProtocol, start, theirs } from './bare-start.js'
import { sessionOf } from './kernel.js'

const notHere =
  (process.platform !== 'linux' && 'needs /proc') || (process.geteuid?.() !== 0 && 'needs root')

const read = (pid: number, file: string) => readFileSync(`/proc/${pid}/${file}`, 'utf8')

/** Parses /proc/PID/status. */
function statusOf(pid: number): Record<string, string> {
  const rows = read(pid, 'status').trim().split('\n')
  return Object.fromEntries(rows.map((row) => row.split(/:\s*/, 2)))
}

/** Fields of /proc/PID/status that are only statistics and grant nothing. */
const measures =
  /^(Name|State|Pid|PPid|Tgid|Ngid|NS\w+|Kthread|FDSize|Vm\w+|Rss\w+|HugetlbPages|Threads|SigQ|CoreDumping|\w+_ctxt_switches)$/

/** Fields that a kid must share with its parent. */
const asParent =
  /^(Umask|Speculation\w+|Cpus_allowed\w*|Mems_allowed\w*|THP_enabled|untag_mask|x86_Thread_features\w*)$/

const { uid, gid, env: users } = userNobody()

const none = '0'.repeat(16)

void test('inventory: a kid of another user has only what is listed here', {
  skip: notHere,
}, async (t) => {
  const run = await start(t, ['--kid', 'sleep 60', '--user', 'nobody'], {
    env: { ...theirs, SSH_AUTH_SOCK: '/run/agent' },
    strays: [20],
    before: "trap '' USR1 HUP PIPE; renice -n 3 $$ >/dev/null; ulimit -c 7",
  })
  const { pid: parent, kid } = run
  await until(() => read(kid, 'comm') === 'sleep\n', 'its program')

  await t.test('inventory: descriptors and environment', async (t) => {
    t.match(descriptorsOf(kid), descriptorsOfKid)
    t.equal(descriptorsOf(kid).length, descriptorsOfKid.length)
    // The shell that runs the command adds PWD.
    const { PWD: _, ...env } = environmentOf(kid)
    t.strictSame(env, { ...theirs, ...users, ...ofProtocol(kid) })
  })

  await t.test('inventory: its own session, and no terminal', async (t) => {
    t.strictSame(sessionOf(kid), { group: kid, session: kid, terminal: 0, nice: 3 })
    t.equal(sessionOf(parent).nice, 3)
  })

  await t.test('inventory: privileges, signals and seccomp filters', async (t) => {
    const parents = statusOf(parent)
    const expected: Record<string, string | undefined> = {
      Uid: Array(4).fill(uid).join('\t'),
      Gid: Array(4).fill(gid).join('\t'),
      Groups: `${gid}`,
      TracerPid: '0',
      SigPnd: none,
      ShdPnd: none,
      SigBlk: none,
      SigIgn: none,
      SigCgt: none,
      CapInh: none,
      CapPrm: none,
      CapEff: none,
      CapBnd: none,
      CapAmb: none,
      NoNewPrivs: '1',
      Seccomp: '2',
      Seccomp_filters: `${Number(parents.Seccomp_filters) + 1}`,
    }
    for (const [name, value] of Object.entries(statusOf(kid))) {
      if (measures.test(name)) continue
      const wanted = asParent.test(name) ? parents[name] : expected[name]
      t.equal(value.trim(), wanted ?? 'no such line: decide what a kid may have', name)
    }
  })

  await t.test('inventory: the same limits, cgroups and namespaces as the parent', async (t) => {
    t.equal(read(kid, 'limits'), read(parent, 'limits'))
    t.match(read(kid, 'limits'), /^Max core file size +\d+ +\d+ /m)
    t.equal(read(kid, 'cgroup'), read(parent, 'cgroup'))
    t.equal(read(kid, 'oom_score_adj'), read(parent, 'oom_score_adj'))
    t.equal(read(kid, 'personality'), read(parent, 'personality'))
    for (const name of readdirSync(`/proc/${parent}/ns`)) {
      const [ours, parents] = [kid, parent].map((pid) => readlinkSync(`/proc/${pid}/ns/${name}`))
      t.equal(ours, parents, name)
    }
  })
  await end(run)
})
