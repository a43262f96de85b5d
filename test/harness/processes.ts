/** Test helpers that inspect processes through /proc, and that wait with a timeout. */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import pTimeout from 'p-timeout'
import { afterFairTime, fairNow } from './fair-time.js'

/**
 * The default timeout of any wait. It is far more than a busy machine needs, and less than the 30 s
 * after which a server's own timeouts fire.
 */
export const patience = 25_000

/** Awaits a promise with a load-adjusted timeout. `what` names the awaited thing in the error. */
export async function within<T>(
  promise: Promise<T>,
  what: string,
  milliseconds = patience,
): Promise<T> {
  const late = new AbortController()
  const done = afterFairTime(milliseconds, () =>
    late.abort(new Error(`waited ${milliseconds} ms in vain for ${what}`)),
  )
  try {
    return await pTimeout(promise, {
      milliseconds: Number.POSITIVE_INFINITY,
      signal: late.signal,
    })
  } finally {
    done()
  }
}

/**
 * A process's name, state, parent and scheduling policy from /proc/PID/stat; undefined if it does
 * not exist. Policy 0 is SCHED_OTHER, and 3 is SCHED_BATCH.
 */
export function lookAt(pid: number) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The name in parentheses may itself contain parentheses and spaces.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const [state = '', parent = ''] = fields
    const name = stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')'))
    return { name, state, parent: Number(parent), policy: Number(fields[38]) }
  } catch {
    return undefined
  }
}

/** Whether a process exists and is not a zombie. */
export function isAlive(pid: number): boolean {
  const found = lookAt(pid)
  return found !== undefined && !['Z', 'X'].includes(found.state)
}

/**
 * The zombie children of `parent`. `among` limits the search if it has children that do not matter.
 */
export function zombies(parent = process.pid, among: readonly number[] = allPids()): string[] {
  return among.flatMap((pid) => {
    const found = lookAt(pid)
    return found?.state === 'Z' && found.parent === parent ? `${pid} ${found.name} is a zombie` : []
  })
}

/** The live child processes of `parent`. */
export function offspring(parent: number): number[] {
  return allPids().filter((pid) => lookAt(pid)?.parent === parent && isAlive(pid))
}

/** The live processes whose environment contains `mark`, even if they were reparented. */
export function withEnvironment(mark: string): number[] {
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

/** Whether a process is the new parent of an upgrade. */
export function isHeir(pid: number): boolean {
  return hasInEnvironment(pid, 'PREFORKD_BEQUEST=')
}

/**
 * Waits until the new parent of an upgrade has called exec(), and returns its pid. It must not be
 * stopped earlier, because the old parent blocks in spawn until then.
 */
export async function heirOf(old: number): Promise<number> {
  const heir = () => offspring(old).find(isHeir)
  await until(() => heir() !== undefined, 'the new parent')
  return heir() as number
}

function allPids(): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
}

/** The open file descriptors of a process, each with its target. */
export function descriptorsOf(pid: number | 'self' = 'self'): string[] {
  const found: string[] = []
  for (const fd of readdirSync(`/proc/${pid}/fd`)) {
    try {
      found.push(`${fd} -> ${readlinkSync(`/proc/${pid}/fd/${fd}`)}`)
    } catch {
      // That was the fd of the directory listing itself.
    }
  }
  return found
}

/** The fds of an idle kid with one listener: stdio, the listener and its two pipes. */
export const descriptorsOfKid = [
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
export async function until(
  done: () => boolean | Promise<boolean>,
  what: string,
  limit = patience,
): Promise<void> {
  const begun = performance.now()
  const fairly = fairNow()
  while (!(await done())) {
    const waited = performance.now() - begun
    if (fairNow() - fairly > limit) throw new Error(`waited ${limit} ms in vain for ${what}`)
    await new Promise((resolve) => setTimeout(resolve, Math.min(waited / 20, 20)))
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
    await until(() => lookAt(pid)?.state === 'T', `process ${pid} to be stopped`)
  if (name === 'SIGKILL') await until(() => !isAlive(pid), `process ${pid} to be gone`)
}

/** Blocks this process's event loop, as other work in an embedding program might. */
export function hold(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds)
}

/**
 * Sleeps, to check that nothing happens meanwhile or that something can wait. Never use it to wait
 * for an event.
 */
export function pass(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds))
}
