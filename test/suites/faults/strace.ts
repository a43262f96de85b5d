/**
 * Makes system calls fail or stall with strace's fault injection, in all processes of a server or
 * in one running process.
 */

import { readFileSync } from 'node:fs'
import { TestProcess } from '../../support/harness/test-process.js'
import type { TestBed } from './test-bed.js'

/** The output of strace. */
export interface Trace {
  /** The lines that match `pattern`; by default those of injected errors and delays. */
  lines(pattern?: RegExp): string[]
}

/** The strace flags for an injection such as `accept4:error=EMFILE:when=1`. */
function injectionFlags(inject: string): string[] {
  const calls = inject.split(':')[0] ?? ''
  return ['-e', `trace=${calls}`, '-e', `inject=${inject}`, '-e', 'signal=none']
}

/**
 * Returns a command prefix that injects the fault into a server and all its kids from the start.
 * Each process counts its own calls.
 */
export function injectFromStart(
  testBed: TestBed,
  inject: string,
): { prefix: string[]; trace: Trace } {
  const outputPath = testBed.path(`strace-${testBed.servers.length}`)
  // --seccomp-bpf keeps the other system calls fast, and -D lets the server keep the pid that was
  // spawned.
  const prefix = [
    'strace',
    '-D',
    '-f',
    '--seccomp-bpf',
    '-qq',
    '-o',
    outputPath,
    ...injectionFlags(inject),
  ]
  return { prefix, trace: traceFromFile(outputPath) }
}

/**
 * Injects the fault into one running process until `stop`, so that a row can also test the
 * recovery.
 */
export async function injectIntoProcess(
  testBed: TestBed,
  pid: number,
  inject: string,
): Promise<Trace & { stop(): Promise<void> }> {
  const outputPath = testBed.path(`strace-of-${pid}-${Math.round(performance.now())}`)
  const args = ['-o', outputPath, '-p', String(pid), ...injectionFlags(inject)]
  const strace = new TestProcess(['strace', ...args])
  testBed.finally(() => strace.killAll())
  await strace.waitForOutput('attached')
  return {
    ...traceFromFile(outputPath),
    stop: async () => void (await strace.signalAndWait('SIGINT')),
  }
}

function traceFromFile(path: string): Trace {
  return {
    lines: (pattern = /\(INJECTED\)|\(DELAYED\)/) =>
      readFileSync(path, 'latin1')
        .split('\n')
        .filter((line) => pattern.test(line)),
  }
}
