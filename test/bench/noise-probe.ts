/**
 * The control of a section: an almost idle child of the benchmark, which answers a message with the
 * noise since its start. The benchmark's own load raises none of its figures.
 */

import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { readOrEmpty } from '../../src/system/processes/proc.js'
import { lateAfterMs, type Noise } from './noise.js'

const timerMs = 50
const timersPerScan = 20
const PF_KTHREAD = 0x200000

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)

function readStat(pid: number) {
  // Starts with the third field of proc_pid_stat(5).
  const fields = readOrEmpty(`/proc/${pid}/stat`)
    .replace(/^.*\) /s, '')
    .split(' ')
    .map(Number)
  return {
    ppid: fields[1] ?? 0,
    isKernelThread: ((fields[6] ?? 0) & PF_KTHREAD) !== 0,
    ticks: sum(fields.slice(11, 13)),
    reapedTicks: sum(fields.slice(13, 15)),
  }
}

function withAncestors(pid: number): number[] {
  return pid === 0 ? [] : [pid, ...withAncestors(readStat(pid).ppid)]
}

/** One of these reaps the workers of a killed server, and so inherits their CPU time. */
const reapers = withAncestors(process.ppid)
let isOtherByPid = new Map<number, boolean>()

/** Kernel threads do not count, because they also work for the benchmark's connections. */
function readOtherTicks(): number {
  const isOther = (pid: number) =>
    isOtherByPid.get(pid) ??
    !(readStat(pid).isKernelThread || withAncestors(pid).includes(process.ppid))
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  isOtherByPid = new Map(pids.map((pid) => [pid, isOther(pid)]))
  return sum(
    pids.filter(isOther).map((pid) => {
      const { ticks, reapedTicks } = readStat(pid)
      return reapers.includes(pid) ? ticks : ticks + reapedTicks
    }),
  )
}

function readMachineTicks() {
  const ticks = readOrEmpty('/proc/stat').split(/\s+/, 9).slice(1).map(Number)
  return { all: sum(ticks), steal: ticks[7] ?? 0 }
}

/** A clock that stops while this process waits for a CPU that another process has. */
function nowWithoutRunQueueMs(): number {
  const readWaitNs = () => Number(readOrEmpty('/proc/self/schedstat').split(' ')[1] ?? 0)
  for (;;) {
    const waitNs = readWaitNs()
    const now = performance.now()
    if (readWaitNs() === waitNs) return now - waitNs / 1e6
  }
}

const atStart = readMachineTicks()
let lastOtherTicks = readOtherTicks()
let otherTicks = 0
let timerCount = 0
let lateCount = 0

function scanProcesses(): void {
  const ticks = readOtherTicks()
  // The sum falls when one of `reapers` reaps another program.
  otherTicks += Math.max(0, ticks - lastOtherTicks)
  lastOtherTicks = ticks
}

process.on('message', () => {
  scanProcesses()
  const { all, steal } = readMachineTicks()
  const elapsedTicks = Math.max(1, all - atStart.all)
  process.send?.({
    otherCpu: otherTicks / elapsedTicks,
    steal: (steal - atStart.steal) / elapsedTicks,
    lateTimers: lateCount / Math.max(1, timerCount),
  } satisfies Noise)
})
process.send?.('ready')

for (let turn = 1; process.connected; turn++) {
  const dueAt = nowWithoutRunQueueMs() + timerMs
  await sleep(timerMs)
  // A long pause counts for every timer that would have been due in it.
  const missedCount = Math.ceil((nowWithoutRunQueueMs() - dueAt - lateAfterMs) / timerMs)
  lateCount += Math.max(0, missedCount)
  timerCount += Math.max(1, missedCount)
  if (turn % timersPerScan === 0) scanProcesses()
}
