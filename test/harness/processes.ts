/** What tests see of processes: whether they are alive, their zombies, descriptors and states; and bounded waiting. */

import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import pTimeout from 'p-timeout'
import { afterFairTime, fairNow } from './fair-time.js'

/**
 * How long any wait may take, in milliseconds: far more than needed on a busy machine, and less than the 30 s after which a
 * server ends things by itself.
 */
export const patience = 25_000

/** The promise, bounded; `what` is what is waited for. Time in which the machine has too few cores counts less. */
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
 * Name, state, parent and scheduling policy of a process, as the kernel has them (proc(5)); undefined when there is none. Of
 * the policies SCHED_OTHER is 0, SCHED_BATCH 3.
 */
export function lookAt(pid: number) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The name in brackets may itself hold brackets and blanks.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const [state = '', parent = ''] = fields
    const name = stat.slice(stat.indexOf('(') + 1, stat.lastIndexOf(')'))
    return { name, state, parent: Number(parent), policy: Number(fields[38]) }
  } catch {
    return undefined
  }
}

/** Whether a process runs; a zombie does not. */
export function isAlive(pid: number): boolean {
  const found = lookAt(pid)
  return found !== undefined && !['Z', 'X'].includes(found.state)
}

/** Dead processes that their parent has not reaped; of these, if it has others that do not matter. */
export function zombies(parent = process.pid, among: readonly number[] = allPids()): string[] {
  return among.flatMap((pid) => {
    const found = lookAt(pid)
    return found?.state === 'Z' && found.parent === parent ? `${pid} ${found.name} is a zombie` : []
  })
}

/** Living processes whose parent this is. */
export function offspring(parent: number): number[] {
  return allPids().filter((pid) => lookAt(pid)?.parent === parent && isAlive(pid))
}

/** Living processes that have this in their environment, whoever their parent is by now. */
export function withEnvironment(mark: string): number[] {
  return allPids().filter((pid) => hasInEnvironment(pid, mark))
}

/** Kills processes that the test has caused, without waiting for their end. */
export function killAll(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // It has ended with its parent just now.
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
 * The new parent of an upgrade, once it runs its own program. Before that it must not be stopped: the old parent waits for the
 * start of the program, for ever and in a system call.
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

/** The open descriptors of a process and what they are. */
export function descriptorsOf(pid: number | 'self' = 'self'): string[] {
  const found: string[] = []
  for (const fd of readdirSync(`/proc/${pid}/fd`)) {
    try {
      found.push(`${fd} -> ${readlinkSync(`/proc/${pid}/fd/${fd}`)}`)
    } catch {
      // That was the directory's own.
    }
  }
  return found
}

/** What a kid has open that has one listener and nothing to do: its pipes, and what its parent gave it as 0 to 2. */
export const descriptorsOfKid = [
  /^0 -> \/dev\/null$/,
  /^1 -> /,
  /^2 -> /,
  /^3 -> socket:/,
  /^4 -> (pipe|socket):/,
  /^5 -> (pipe|socket):/,
] as const

/**
 * Settles once `done`. For what no event tells, such as another process's state. It asks every millisecond at first, and
 * less often in a long wait: to ask costs CPU time, which the process that is waited for needs.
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

/** Sends a signal to a process that the test has caused; settles when it is stopped, after SIGSTOP, or gone, after SIGKILL. */
export async function signal(pid: number, name: NodeJS.Signals): Promise<void> {
  // 0 and NaN would be the group of this process.
  if (!(pid > 0)) throw new Error(`${pid} is no process`)
  process.kill(pid, name)
  if (name === 'SIGSTOP')
    await until(() => lookAt(pid)?.state === 'T', `process ${pid} to be stopped`)
  if (name === 'SIGKILL') await until(() => !isAlive(pid), `process ${pid} to be gone`)
}

/** Holds up this process's event loop, as a parent with other work to do might be. */
export function hold(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds)
}

/** Lets time pass, to see that nothing happens in it, or that something can wait; never to wait for something. */
export function pass(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds))
}
