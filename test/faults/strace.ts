/**
 * Makes system calls fail or stall with strace's fault injection, in all processes of a server or
 * in one running process.
 */

import { readFileSync } from 'node:fs'
import { Started } from '../harness/started.js'
import type { Bed } from './bed.js'

/** The output of strace. */
export interface Trace {
  /** The lines that match `pattern`; by default those of injected errors and delays. */
  lines(pattern?: RegExp): string[]
}

/** The strace flags for an injection such as `accept4:error=EMFILE:when=1`. */
function expressions(inject: string): string[] {
  const calls = inject.split(':')[0] ?? ''
  return ['-e', `trace=${calls}`, '-e', `inject=${inject}`, '-e', 'signal=none']
}

/**
 * Returns a command prefix that injects the fault into a server and all its kids from the start.
 * Each process counts its own calls.
 */
export function tampered(bed: Bed, inject: string): { prefix: string[]; trace: Trace } {
  const out = bed.path(`strace-${bed.servers.length}`)
  // --seccomp-bpf keeps the other system calls fast, and -D lets the server keep the pid that was
  // spawned.
  const prefix = ['strace', '-D', '-f', '--seccomp-bpf', '-qq', '-o', out, ...expressions(inject)]
  return { prefix, trace: traceIn(out) }
}

/**
 * Injects the fault into one running process until `stop`, so that a row can also test the
 * recovery.
 */
export async function tamper(
  bed: Bed,
  pid: number,
  inject: string,
): Promise<Trace & { stop(): Promise<void> }> {
  const out = bed.path(`strace-of-${pid}-${Math.round(performance.now())}`)
  const args = ['-o', out, '-p', String(pid), ...expressions(inject)]
  const strace = new Started(['strace', ...args])
  bed.finally(() => strace.killAll())
  await strace.prints('attached')
  return { ...traceIn(out), stop: async () => void (await strace.endBy('SIGINT')) }
}

function traceIn(path: string): Trace {
  return {
    lines: (pattern = /\(INJECTED\)|\(DELAYED\)/) =>
      readFileSync(path, 'latin1')
        .split('\n')
        .filter((line) => pattern.test(line)),
  }
}
