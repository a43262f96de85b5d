/** Everything that a kid has, read from the kernel. What is on no list here fails, so that somebody decides about it. */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { test } from 'tap'
import { descriptorsOf, descriptorsOfKid, until } from '../harness/processes.js'
import { userNobody } from './another-user.js'
import { end, environmentOf, ofProtocol, start, theirs } from './bare-start.js'
import { sessionOf } from './kernel.js'

const notHere =
  (process.platform !== 'linux' && 'needs /proc') || (process.geteuid?.() !== 0 && 'needs root')

const read = (pid: number, file: string) => readFileSync(`/proc/${pid}/${file}`, 'utf8')

/** /proc/PID/status: names and values. */
function statusOf(pid: number): Record<string, string> {
  const rows = read(pid, 'status').trim().split('\n')
  return Object.fromEntries(rows.map((row) => row.split(/:\s*/, 2)))
}

/** Lines of /proc/PID/status that count or measure, and give nothing. */
const measures =
  /^(Name|State|Pid|PPid|Tgid|Ngid|NS\w+|Kthread|FDSize|Vm\w+|Rss\w+|HugetlbPages|Threads|SigQ|CoreDumping|\w+_ctxt_switches)$/

/** Those that a kid has as its parent has them. */
const asParent =
  /^(Umask|Speculation\w+|Cpus_allowed\w*|Mems_allowed\w*|THP_enabled|untag_mask|x86_Thread_features\w*)$/

const { uid, gid, env: users } = userNobody()

const none = '0'.repeat(16)

void test('with user, a kid has what is on this list, and nothing else', {
  skip: notHere,
}, async (t) => {
  const run = await start(t, ['--kid', 'sleep 60', '--user', 'nobody'], {
    env: { ...theirs, SSH_AUTH_SOCK: '/run/agent' },
    strays: [20],
    before: "trap '' USR1 HUP PIPE; renice -n 3 $$ >/dev/null; ulimit -c 7",
  })
  const { pid: parent, kid } = run
  await until(() => read(kid, 'comm') === 'sleep\n', 'its program')

  await t.test('descriptors and variables', async (t) => {
    t.match(descriptorsOf(kid), descriptorsOfKid)
    t.equal(descriptorsOf(kid).length, descriptorsOfKid.length)
    // The shell that runs the command adds where it is.
    const { PWD: _, ...env } = environmentOf(kid)
    t.strictSame(env, { ...theirs, ...users, ...ofProtocol(kid) })
  })

  await t.test('a session of its own, and no terminal', async (t) => {
    t.strictSame(sessionOf(kid), { group: kid, session: kid, terminal: 0, nice: 3 })
    t.equal(sessionOf(parent).nice, 3)
  })

  await t.test('rights, signals and filters', async (t) => {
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

  await t.test('limits, control groups and namespaces as its parent', async (t) => {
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
