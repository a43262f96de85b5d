/**
 * Test helpers that inspect processes through /proc, and that wait with a timeout. Without /proc,
 * all lists of processes and descriptors are empty, so no leak is found.
 */

import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import pTimeout from 'p-timeout'
import { adjustedNow, setAdjustedTimeout } from './adjusted-timeout.js'

const hasProc = existsSync('/proc/self')
/** The flag in /proc/PID/stat of a process that has forked, but not called exec() yet. */
const PF_FORKNOEXEC = 0x40

/**
 * The default timeout of any wait. It is far more than a busy machine needs, and less than the 30 s
 * after which a server's own timeouts fire.
 */
export const defaultTimeoutMs = 25_000

/** Awaits a promise with a load-adjusted timeout. `what` names the awaited thing in the error. */
export async function withTimeout<T>(
  promise: Promise<T>,
  description: string,
  milliseconds = defaultTimeoutMs,
): Promise<T> {
  const timeout = new AbortController()
  const cancelTimeout = setAdjustedTimeout(milliseconds, () =>
    timeout.abort(new Error(`waited ${milliseconds} ms in vain for ${description}`)),
  )
  try {
    return await pTimeout(promise, {
      milliseconds: Number.POSITIVE_INFINITY,
      signal: timeout.signal,
    })
  } finally {
    cancelTimeout()
  }
}

/**
 * A process's name, state, parent and scheduling policy from /proc/PID/stat; undefined if it does
 * not exist. Policy 0 is SCHED_OTHER, and 3 is SCHED_BATCH.
 */
export function readProcStat(pid: number) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The name in parentheses may itself contain parentheses and spaces.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const [state = '', parent = ''] = fields
    const name = stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')'))
    const hasExeced = (Number(fields[6]) & PF_FORKNOEXEC) === 0
    return { name, state, parent: Number(parent), policy: Number(fields[38]), hasExeced }
  } catch {
    return undefined
  }
}

/** Whether a process exists and is not a zombie. */
export function isAlive(pid: number): boolean {
  if (!hasProc) return canSignal(pid)
  const procStat = readProcStat(pid)
  return procStat !== undefined && !['Z', 'X'].includes(procStat.state)
}

function canSignal(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/**
 * The zombie children of `parent`. `among` limits the search if it has children that do not matter.
 */
export function listZombies(parent = process.pid, among: readonly number[] = allPids()): string[] {
  return among.flatMap((pid) => {
    const procStat = readProcStat(pid)
    return procStat?.state === 'Z' && procStat.parent === parent
      ? `${pid} ${procStat.name} is a zombie`
      : []
  })
}

/** The live child processes of `parent`. */
export function childPids(parent: number): number[] {
  return allPids().filter((pid) => readProcStat(pid)?.parent === parent && isAlive(pid))
}

/** The live processes whose environment contains `mark`, even if they were reparented. */
export function pidsWithEnv(mark: string): number[] {
  return allPids().filter((pid) => hasInEnvironment(pid, mark))
}

/** Sends SIGKILL to processes that the test started, without waiting for them to exit. */
export function killAll(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // It has just exited together with its parent.
    }
  }
}

function hasInEnvironment(pid: number, mark: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'latin1').includes(mark) && isAlive(pid)
  } catch {
    return false
  }
}

/**
 * Whether a process is the new parent of an upgrade. Until its exec(), any child of an upgraded
 * parent shows that parent's environment.
 */
export function isNewParent(pid: number): boolean {
  return readProcStat(pid)?.hasExeced === true && hasInEnvironment(pid, 'PREFORKD_BEQUEST=')
}

/**
 * Waits until the new parent of an upgrade has called exec(), and returns its pid. It must not be
 * stopped earlier, because the old parent blocks in spawn until then.
 */
export async function waitForNewParent(old: number): Promise<number> {
  const findNewParent = () => childPids(old).find(isNewParent)
  await waitUntil(() => findNewParent() !== undefined, 'the new parent')
  return findNewParent() as number
}

function allPids(): number[] {
  if (!hasProc) return []
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
}

/**
 * The open file descriptors of a process, each with its target. Leaves out /dev/urandom, which some
 * builds of OpenSSL open at their first use and never close.
 */
export function listOpenFds(pid: number | 'self' = 'self'): string[] {
  if (!hasProc) return []
  const found: string[] = []
  for (const fd of readdirSync(`/proc/${pid}/fd`)) {
    try {
      found.push(`${fd} -> ${readlinkSync(`/proc/${pid}/fd/${fd}`)}`)
    } catch {
      // That was the fd of the directory listing itself.
    }
  }
  return found.filter((fd) => !fd.endsWith('/dev/urandom'))
}

/** The fds of an idle kid with one listener: stdio, the listener and its two pipes. */
export const idleKidFds = [
  /^0 -> \/dev\/null$/,
  /^1 -> /,
  /^2 -> /,
  /^3 -> socket:/,
  /^4 -> (pipe|socket):/,
  /^5 -> (pipe|socket):/,
] as const

/**
 * Polls until `done` returns true, for conditions without an event, such as another process's
 * state. It polls every millisecond at first and less often later, because polling takes CPU from
 * the awaited process.
 */
export async function waitUntil(
  done: () => boolean | Promise<boolean>,
  description: string,
  timeoutMs = defaultTimeoutMs,
): Promise<void> {
  const startedAt = performance.now()
  const adjustedStart = adjustedNow()
  while (!(await done())) {
    const waitedMs = performance.now() - startedAt
    if (adjustedNow() - adjustedStart > timeoutMs)
      throw new Error(`waited ${timeoutMs} ms in vain for ${description}`)
    await new Promise((resolve) => setTimeout(resolve, Math.min(waitedMs / 20, 20)))
  }
}

/**
 * Signals a process that the test started. After SIGSTOP or SIGKILL, waits until it has stopped or
 * died.
 */
export async function signal(pid: number, name: NodeJS.Signals): Promise<void> {
  // 0 or NaN would signal this process's own group.
  if (!(pid > 0)) throw new Error(`${pid} is no process`)
  process.kill(pid, name)
  if (name === 'SIGSTOP')
    await waitUntil(() => readProcStat(pid)?.state === 'T', `process ${pid} to be stopped`)
  if (name === 'SIGKILL') await waitUntil(() => !isAlive(pid), `process ${pid} to be gone`)
}

/** Blocks this process's event loop, as other work in an embedding program might. */
export function blockEventLoop(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds)
}

/**
 * Sleeps, to check that nothing happens meanwhile or that something can wait. Never use it to wait
 * for an event.
 */
export function letTimePass(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds))
}
