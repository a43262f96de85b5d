/** Reading processes, their CPU time and their cgroups from /proc. */

import { execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import { test } from 'tap'
import {
  cgroupDirectories,
  cpuQuota,
  usableCpus,
} from '../../../../src/system/processes/cgroups.js'
import { CpuWait, cpuTimesOf } from '../../../../src/system/processes/cpu-wait.js'
import {
  listOrEmpty,
  openFilesOf,
  readOrEmpty,
  readSmallProcFile,
} from '../../../../src/system/processes/proc.js'
import {
  hasRunnableThread,
  pagesToBytes,
  readOwnUsage,
  readProcessStat,
} from '../../../../src/system/processes/stat.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { errnoError, fakeFiles, throwsErrno } from '../fakes.js'

const skip = process.platform !== 'linux' && 'needs /proc'

test('readProcessStat: handles parentheses and spaces in the process name', { skip }, async (t) => {
  const { title } = process
  t.teardown(() => {
    process.title = title
  })
  process.title = 'a) Z 1 (b'
  t.match(readProcessStat('self'), { state: 'R', parent: process.ppid })
})

test('readProcessStat: returns undefined for a process that has exited', { skip }, async (t) => {
  t.equal(readProcessStat(spawnSync('true').pid), undefined)
})

test("pagesToBytes: uses the system's page size", async (t) => {
  t.equal(pagesToBytes(2), 2 * Number(execFileSync('getconf', ['PAGESIZE'], { encoding: 'utf8' })))
})

test('readProcessStat: takes each figure from its field in proc(5)', async (t) => {
  // Each field holds its own number.
  const fields = Array.from({ length: 49 }, (_, i) => i + 4)
  fakeFiles(t, { '/proc/1/stat': `1 (node) S ${fields.join(' ')}\n` })
  t.strictSame(readProcessStat(1), {
    state: 'S',
    parent: 4,
    group: 5,
    cpu: (14 + 15) * 10,
    startedAt: 22,
    rss: pagesToBytes(24),
  })
})

test('readOwnUsage: has milliseconds and bytes, or is undefined without /proc', async (t) => {
  replaceProperties(t, process, { cpuUsage: () => ({ user: 4_000, system: 2_600 }) })
  fakeFiles(t, { '/proc/self/statm': '900 30 5 1 0 20 0\n' })
  t.strictSame(readOwnUsage(), { cpu: 7, rss: pagesToBytes(30) })
  fakeFiles(t, { '/proc/self/statm': errnoError('ENOENT') })
  t.equal(readOwnUsage(), undefined)
})

test('hasRunnableThread: checks the first 32 threads', async (t) => {
  const threads = Array.from({ length: 40 }, (_, i) => String(i + 1))
  for (const running of [0, 1, 32, 33]) {
    const stats = threads.map((id) => [
      `/proc/1/task/${id}/stat`,
      `${id} (node) ${Number(id) === running ? 'R' : 'S'} 0`,
    ])
    fakeFiles(t, { '/proc/1/task': threads, ...Object.fromEntries(stats) })
    t.equal(hasRunnableThread(1), running === 1 || running === 32, `thread ${running} runs`)
  }
})

test('/proc helpers: a missing file reads as empty, and a closed descriptor is skipped', async (t) => {
  const path = '/no/such/path'
  t.strictSame([readOrEmpty(path), readSmallProcFile(path), listOrEmpty(path)], ['', '', []])
  fakeFiles(t, {
    '/proc/1/fd': ['3', '4'],
    '/proc/1/fd/3': errnoError('ENOENT'),
    '/proc/1/fd/4': 'socket:[7]',
  })
  t.strictSame(openFilesOf(1), [[4, 'socket:[7]']])
})

test('cpuTimesOf: converts schedstat to milliseconds, if it has both times', async (t) => {
  fakeFiles(t, { '/proc/1/schedstat': '5000000 2500000 9\n', '/proc/2/schedstat': '' })
  t.strictSame([cpuTimesOf(1), cpuTimesOf(2)], [{ runMs: 5, waitMs: 2.5 }, undefined])
})

test('CpuWait: reads the total from schedstat, and stays 0 once a read has failed', async (t) => {
  /** The totals of one CpuWait, whose reads return these results. */
  const totalsAfter = (openSync: () => number, ...results: (string | Error)[]) => {
    const cpuWait = new CpuWait()
    return results.map((result) => {
      const readSync = (_fd: number, buffer: Buffer) => {
        if (result instanceof Error) throw result
        return buffer.write(result)
      }
      const restore = replaceProperties(t, fs, { openSync, readSync })
      const { totalMs } = cpuWait
      restore()
      return totalMs
    })
  }
  const [opens, valid] = [() => 0, '1 2500000 3\n']
  t.strictSame(totalsAfter(opens, '1 0 3\n', valid, '1 7000000 3\n'), [0, 2.5, 7])
  t.strictSame(totalsAfter(opens, valid, errnoError('ESPIPE'), valid), [2.5, 0, 0])
  t.strictSame(totalsAfter(opens, 'another file', valid), [0, 0])
  t.strictSame(totalsAfter(throwsErrno('ENOENT'), valid), [0])
})

test("cgroupDirectories: lists a controller's directories from this process's cgroup to the root", async (t) => {
  for (const [groups, expected] of [
    ['', []],
    ['0::/\n', ['']],
    ['0::/a/b\n', ['/a/b', '/a', '']],
    ['5:cpuset:/x\n4:cpuacct,cpu:/a\n0::/b\n', ['/cpu/a', '/cpu']],
  ] as const) {
    fakeFiles(t, { '/proc/self/cgroup': groups })
    t.strictSame(
      cgroupDirectories('cpu'),
      expected.map((path) => `/sys/fs/cgroup${path}`),
    )
  }
})

test('cpuQuota: is the tightest quota, but at most the CPUs of the machine', async (t) => {
  replaceProperties(t, os, { availableParallelism: () => 8 })
  for (const [files, expected] of [
    [{ 'a/cpu.max': 'max 100000' }, 8],
    [{ 'a/cpu.max': '0 100000' }, 8],
    [{ 'a/cpu.max': '1600000 100000' }, 8],
    [{ 'a/cpu.max': '50000 100000', 'cpu.max': '300000 100000' }, 0.5],
    [{ 'a/cpu.max': '400000 100000', 'cpu.max': '250000 100000' }, 2.5],
    [{ 'a/cpu.cfs_quota_us': '-1', 'a/cpu.cfs_period_us': '100000' }, 8],
    [{ 'a/cpu.cfs_quota_us': '75000', 'a/cpu.cfs_period_us': '50000' }, 1.5],
  ] as const) {
    const quotas = Object.entries(files).map(([name, text]) => [
      `/host/sys/fs/cgroup/${name}`,
      text,
    ])
    const restore = fakeFiles(t, {
      '/host/proc/self/cgroup': '0::/a',
      ...Object.fromEntries(quotas),
    })
    t.strictSame([cpuQuota('/host'), usableCpus('/host')], [expected, Math.ceil(expected)])
    restore()
  }
})
