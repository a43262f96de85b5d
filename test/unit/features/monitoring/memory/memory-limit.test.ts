/** Memory and CPU limits of cgroups, and OOM kills, read from fake /proc and /sys files. */

import fs, { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { cgroupDirectories, usableCpus } from '../../../../../src/system/processes/cgroups.js'
import {
  freeSwapBytes,
  lowestHardMemoryLimit,
  lowestMemoryLimit,
} from '../../../../../src/system/processes/memory-limit.js'
import { createOomKillDetector } from '../../../../../src/system/processes/oom-kills.js'
import { lowestTaskLimit } from '../../../../../src/system/processes/task-limit.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { errnoError, fakeFiles, throwsErrno } from '../../../system/fakes.js'

/** Creates a fake root with these files. The machine has 8 GB, of which 6 are available. */
function fakeRoot(t: Test, files: Record<string, string>): string {
  const root = t.testdir()
  const meminfo = 'MemTotal:  8000000 kB\nMemFree:  1 kB\nMemAvailable:  6000000 kB\n'
  for (const [path, text] of Object.entries({ 'proc/meminfo': meminfo, ...files })) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), `${text}\n`)
  }
  return root
}

const machineMemory = { limit: 8_192_000_000, used: 2_048_000_000 }

t.test('cgroup limits: without /proc and /sys there is no limit', async (t) => {
  t.equal(lowestMemoryLimit(t.testdir()), undefined)
  t.equal(usableCpus(t.testdir()), availableParallelism())
  t.same(
    lowestMemoryLimit(fakeRoot(t, {})),
    machineMemory,
    "without cgroups, the machine's memory is the limit",
  )
})

t.test('cgroup v2: reclaimable page cache does not count as used', async (t) => {
  const root = fakeRoot(t, {
    'proc/self/cgroup': '0::/app',
    'sys/fs/cgroup/app/memory.max': '700000000',
    'sys/fs/cgroup/app/memory.high': 'max',
    'sys/fs/cgroup/app/memory.current': '500000000',
    'sys/fs/cgroup/app/memory.stat':
      'anon 100000000\nfile 400000000\nfile_mapped 50000000\ninactive_file 300000000\nactive_file 100000000',
  })
  t.same(lowestMemoryLimit(root), { limit: 700_000_000, used: 150_000_000 })
})

t.test(
  'cgroup limits: shmem counts once, and the hard limit ignores mapped files and memory.high',
  async (t) => {
    const v1 = {
      'proc/self/cgroup': '4:memory:/',
      'sys/fs/cgroup/memory/memory.limit_in_bytes': '700',
      'sys/fs/cgroup/memory/memory.usage_in_bytes': '500',
      'sys/fs/cgroup/memory/memory.stat':
        'total_active_file 300\ntotal_mapped_file 150\ntotal_shmem 100',
    }
    const v2 = {
      'proc/self/cgroup': '0::/',
      'sys/fs/cgroup/memory.max': '700',
      'sys/fs/cgroup/memory.high': '600',
      'sys/fs/cgroup/memory.current': '500',
      'sys/fs/cgroup/memory.stat': 'active_file 300\nfile_mapped 150\nshmem 100',
    }
    for (const [files, softLimit] of [
      [v1, 700],
      [v2, 600],
    ] as const) {
      const root = fakeRoot(t, files)
      t.strictSame(lowestMemoryLimit(root), { limit: softLimit, used: 250 })
      t.strictSame(lowestHardMemoryLimit(root), { limit: 700, used: 200 })
    }
  },
)

t.test('cgroup v2: reclaimable slab does not count as used', async (t) => {
  const root = fakeRoot(t, {
    'proc/self/cgroup': '0::/',
    'sys/fs/cgroup/memory.max': '700000000',
    'sys/fs/cgroup/memory.current': '690000000',
    'sys/fs/cgroup/memory.stat':
      'anon 100000000\nslab_reclaimable 580000000\nslab_unreclaimable 10000000\nslab 590000000',
  })
  t.same(lowestMemoryLimit(root), { limit: 700_000_000, used: 110_000_000 })
})

t.test('cgroup v1: kernel memory, which is mostly slab, does not count as used', async (t) => {
  const root = fakeRoot(t, {
    'proc/self/cgroup': '4:memory:/',
    'sys/fs/cgroup/memory/memory.limit_in_bytes': '700000000',
    'sys/fs/cgroup/memory/memory.usage_in_bytes': '690000000',
    'sys/fs/cgroup/memory/memory.kmem.usage_in_bytes': '590000000',
  })
  t.same(lowestMemoryLimit(root), { limit: 700_000_000, used: 100_000_000 })
})

t.test('cgroup v2: memory.high and ancestor groups count too', async (t) => {
  const files = {
    'proc/self/cgroup': '0::/all/app',
    'sys/fs/cgroup/all/app/memory.max': '700000000',
    'sys/fs/cgroup/all/app/memory.high': '600000000',
    'sys/fs/cgroup/all/app/memory.current': '100000000',
    'sys/fs/cgroup/all/memory.max': 'max',
  }
  const root = fakeRoot(t, files)
  const cgroupRoot = `${root}/sys/fs/cgroup`
  t.same(cgroupDirectories('memory', root), [
    `${cgroupRoot}/all/app`,
    `${cgroupRoot}/all`,
    cgroupRoot,
  ])
  t.same(lowestMemoryLimit(root), { limit: 600_000_000, used: 100_000_000 })
  const parentGroup = {
    'sys/fs/cgroup/all/memory.max': '900000000',
    'sys/fs/cgroup/all/memory.current': '800000000',
  }
  const nearestLimit = lowestMemoryLimit(fakeRoot(t, { ...files, ...parentGroup }))
  t.same(nearestLimit, { limit: 900_000_000, used: 800_000_000 })
})

t.test(
  "cgroup v1: a container may see its own group as the root, under the host's path",
  async (t) => {
    const root = fakeRoot(t, {
      'proc/self/cgroup': '5:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n0::/',
      'sys/fs/cgroup/memory/memory.limit_in_bytes': '700000000',
      'sys/fs/cgroup/memory/memory.usage_in_bytes': '500000000',
      'sys/fs/cgroup/memory/memory.stat':
        'inactive_file 1\ntotal_inactive_file 300000000\ntotal_active_file 100000000\ntotal_mapped_file 50000000',
      'sys/fs/cgroup/cpu/cpu.cfs_quota_us': '50000',
      'sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000',
    })
    t.same(lowestMemoryLimit(root), { limit: 700_000_000, used: 150_000_000 })
    t.equal(usableCpus(root), 1)
  },
)

t.test('cgroup v1: the huge limit of an unlimited group is ignored', async (t) => {
  const root = fakeRoot(t, {
    'proc/self/cgroup': '4:memory:/',
    'sys/fs/cgroup/memory/memory.limit_in_bytes': '9223372036854771712',
    'sys/fs/cgroup/memory/memory.usage_in_bytes': '7000000000',
    'sys/fs/cgroup/cpu/cpu.cfs_quota_us': '-1',
  })
  t.same(lowestMemoryLimit(root), machineMemory)
  t.equal(usableCpus(root), availableParallelism())
})

t.test('cgroup CPU quota: the smallest one counts, rounded up to a whole CPU', async (t) => {
  const rootWithQuotas = (own: string, parentGroup: string) =>
    fakeRoot(t, {
      'proc/self/cgroup': '0::/all/app',
      'sys/fs/cgroup/all/app/cpu.max': own,
      'sys/fs/cgroup/all/cpu.max': parentGroup,
    })
  t.equal(usableCpus(rootWithQuotas('max 100000', '20000 100000')), 1)
  t.equal(usableCpus(rootWithQuotas('100000 100000', 'max 100000')), 1)
  t.equal(usableCpus(rootWithQuotas('max 100000', 'max 100000')), availableParallelism())
  t.equal(usableCpus(rootWithQuotas('99900000 100000', 'max 100000')), availableParallelism())
})

const [host, container] = ['pid:[4026531836]', 'pid:[4026532500]']

// biome-ignore format: one per line
for (const [title, namespace, loggedPid, groupKills, expected] of [
  ['on the host, the kernel log names the kid', host, 42, 0, true],
  ['on the host, the kernel log names another process', host, 7, 1, false],
  ['in a container, the log has another pid for the kid', container, 31_042, 1, true],
  ["in a container, a process of the host has the kid's pid", container, 42, 0, false],
] as const) {
  t.test(`OOM kill detection: ${title}`, async (t) => {
    const root = fakeRoot(t, {
      'proc/vmstat': 'oom_kill 0',
      'proc/self/cgroup': '0::/',
      'sys/fs/cgroup/memory.events': 'oom_kill 0',
      'dev/kmsg': `3,900,1,-;Out of memory: Killed process ${loggedPid} (node) total-vm:1kB`,
    })
    mkdirSync(`${root}/proc/self/ns`)
    symlinkSync(namespace, `${root}/proc/self/ns/pid`)
    const wasOomKilled = createOomKillDetector(root)
    t.equal(wasOomKilled(42), false, 'nothing was killed yet')
    writeFileSync(`${root}/proc/vmstat`, 'oom_kill 1\n')
    writeFileSync(`${root}/sys/fs/cgroup/memory.events`, `oom_kill ${groupKills}\n`)
    t.equal(wasOomKilled(42), expected)
  })
}

t.test('cgroup limits: figures that contradict each other never give negative usage', async (t) => {
  for (const [stat, used] of [
    ['active_file 10\nfile_mapped 50', 100],
    ['active_file 500', 0],
  ] as const) {
    const root = fakeRoot(t, {
      'proc/meminfo': '',
      'proc/self/cgroup': '0::/',
      'sys/fs/cgroup/memory.max': '1000',
      'sys/fs/cgroup/memory.high': '0',
      'sys/fs/cgroup/memory.current': '100',
      'sys/fs/cgroup/memory.stat': stat,
    })
    t.same(lowestMemoryLimit(root), { limit: 1_000, used })
  }
})

t.test("cgroup limits: one that equals the machine's memory is no limit", async (t) => {
  const root = fakeRoot(t, {
    'proc/self/cgroup': '0::/',
    'sys/fs/cgroup/memory.max': `${machineMemory.limit}`,
    'sys/fs/cgroup/memory.current': '8000000000',
  })
  t.same(lowestMemoryLimit(root), machineMemory)
})

t.test(
  'OOM kill detection: without the kernel log, each kill in the cgroup counts once',
  async (t) => {
    const countKills = (machine: number, group: number) =>
      fakeFiles(t, {
        '/host/proc/vmstat': `oom_kill ${machine}`,
        '/host/proc/self/cgroup': '4:memory:/',
        '/host/sys/fs/cgroup/memory/memory.oom_control': `oom_kill_disable 0\noom_kill ${group}`,
      })
    countKills(5, 2)
    const wasOomKilled = createOomKillDetector('/host')
    for (const [machine, group, expected] of [
      [6, 3, true],
      [6, 3, false],
      [7, 3, false],
    ] as const) {
      countKills(machine, group)
      t.equal(wasOomKilled(42), expected, `${machine} kills, ${group} of them in the cgroup`)
    }
  },
)

t.test(
  'OOM kill detection: kills that come together count for as many kids, but not for long',
  async (t) => {
    const clock = new FakeClock(t)
    const countKills = (count: number) =>
      fakeFiles(t, {
        '/host/proc/vmstat': `oom_kill ${count}`,
        '/host/proc/self/cgroup': '0::/',
        '/host/sys/fs/cgroup/memory.events': `oom_kill ${count}`,
      })
    countKills(0)
    const wasOomKilled = createOomKillDetector('/host')
    clock.now += 60_000
    countKills(2)
    t.strictSame([1, 2, 3].map(wasOomKilled), [true, true, false])
    countKills(4)
    t.ok(wasOomKilled(4))
    clock.now += 60_000
    t.notOk(wasOomKilled(5), 'the other kill has hit another process')
  },
)

t.test('OOM kill detection: reads the kernel log to its end, within a limit', async (t) => {
  const [kill, other] = ['Killed process 42 (node)', 'Killed process 421 (node)']
  const others = (count: number): string[] => new Array(count).fill(other)
  const cases: [string, (string | Error)[], boolean][] = [
    ['later messages', [other, kill, other], true],
    ['an overwritten message', [errnoError('EPIPE'), kill], true],
    ['the end of the log', [other, errnoError('EAGAIN'), kill], false],
    ['the end of a file', ['', kill], false],
    ['the last message that is read', [...others(49_999), kill], true],
    ['too many messages', [...others(50_000), kill], false],
  ]
  for (const [what, messages, expected] of cases) {
    const wasOomKilled = createOomKillDetector(`/${what}`)
    fakeFiles(t, { [`/${what}/proc/vmstat`]: 'oom_kill 1', [`/${what}/proc/self/ns/pid`]: host })
    let [next, openFds] = [0, 0]
    const restore = replaceProperties(t, fs, {
      openSync: (path: string) =>
        path.endsWith('/dev/kmsg') ? ++openFds : throwsErrno('ENOENT')(),
      closeSync: () => openFds--,
      readSync(_fd: number, buffer: Buffer) {
        const message = messages[next++] ?? ''
        if (message instanceof Error) throw message
        return buffer.write(message)
      },
    })
    const result = wasOomKilled(42)
    restore()
    t.strictSame([result, openFds], [expected, 0], what)
  }
})

t.test('freeSwapBytes: is the least that the machine and the cgroups allow', async (t) => {
  const v1 = 'sys/fs/cgroup/memory/memory'
  for (const [files, expected] of [
    [{}, 1_024_000],
    [
      { 'sys/fs/cgroup/memory.swap.max': 'max', 'sys/fs/cgroup/memory.swap.current': '5' },
      1_024_000,
    ],
    [{ 'sys/fs/cgroup/memory.swap.max': '30', 'sys/fs/cgroup/memory.swap.current': '5' }, 25],
    [
      {
        'proc/self/cgroup': '4:memory:/',
        [`${v1}.limit_in_bytes`]: '100',
        [`${v1}.usage_in_bytes`]: '90',
        [`${v1}.memsw.limit_in_bytes`]: '200',
        [`${v1}.memsw.usage_in_bytes`]: '120',
      },
      70,
    ],
  ] as const) {
    const machine = { 'proc/meminfo': 'SwapFree: 1000 kB', 'proc/self/cgroup': '0::/' }
    t.equal(freeSwapBytes(fakeRoot(t, { ...machine, ...files })), expected)
  }
})

t.test('lowestTaskLimit: names the tighter of pids.max and ulimit -u', async (t) => {
  for (const [uid, nproc, pidsMax, expected] of [
    [7, 'unlimited', 'max', undefined],
    [7, '5000', '5000', undefined],
    [7, '64', 'max', { name: 'ulimit -u', limit: 64, free: 53 }],
    [7, '64', '70', { name: 'pids.max', limit: 70, free: 40 }],
    [0, '64', 'max', undefined],
  ] as const) {
    const root = fakeRoot(t, {
      'proc/self/cgroup': '0::/',
      'proc/loadavg': '0.1 0.1 0.1 1/900 12',
      [`proc/${process.pid}/limits`]: `Max processes   ${nproc}   unlimited   processes`,
      [`proc/${process.pid}/status`]: `Uid:\t${uid}\t1\t1\t1\nThreads:\t11`,
      'sys/fs/cgroup/pids.max': pidsMax,
      'sys/fs/cgroup/pids.current': '30',
    })
    t.strictSame(lowestTaskLimit(process.pid, 352, root), expected)
  }
})
