/** Tests mutants against the named test files, on one CPU core and without a build. */

import { type ChildProcess, fork } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import type { ChosenMutation } from './choose.js'
import { applyEdit } from './mutations.js'
import type { TestReply, TestRequest } from './test-process.js'

/** A mutant that takes longer is in an endless loop. CPU time, because the machine may be busy. */
const maxCpuSeconds = 20

function cpuSeconds({ pid }: ChildProcess): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e9
}

/** The files of `npm test` whose paths start with one of `prefixes`. */
export function findQuickTests(prefixes: readonly string[]): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((file) => `test/${file}`)
    .filter((file) => file.endsWith('.test.ts') && !file.endsWith('.long.test.ts'))
    .filter((file) => prefixes.some((prefix) => file.startsWith(prefix)))
}

function sendRequest(child: ChildProcess, request: TestRequest): Promise<TestReply> {
  return new Promise((resolve) => {
    const cpuLimit = cpuSeconds(child) + maxCpuSeconds
    const timer = setInterval(() => cpuSeconds(child) > cpuLimit && child.kill('SIGKILL'), 1_000)
    const onExit = () => finish({ failure: 'hangs or crashes' })
    // tap sends messages of its own.
    const onMessage = ({ reply }: { reply?: TestReply }) => reply && finish(reply)
    const finish = (reply: TestReply) => {
      clearInterval(timer)
      child.off('message', onMessage).off('exit', onExit)
      resolve(reply)
    }
    child.on('message', onMessage).on('exit', onExit).send(request)
  })
}

/** Yields each mutation with its first failure, if any. Throws if the unchanged source fails. */
export async function* runNamedTests(
  mutations: readonly ChosenMutation[],
  testFiles: readonly string[],
): AsyncGenerator<[ChosenMutation, string | undefined]> {
  const env = { ...process.env, TAP_TIMEOUT: '0' }
  const startProcess = () => fork(new URL('test-process.ts', import.meta.url), { env })
  let child = startProcess()
  const checkUnmutated = async () => {
    const { testFile = 'a test', failure } = await sendRequest(child, { testFiles })
    if (failure !== undefined) throw new Error(`${testFile} fails without a mutation: ${failure}`)
  }
  try {
    await checkUnmutated()
    // Neighboring mutants tend to fail the same test file, so the last one that failed goes first.
    const sorted = [...mutations].sort((a, b) => a.file.localeCompare(b.file) || a.start - b.start)
    for (const mutation of sorted) {
      const { file } = mutation
      const mutant = { file, source: applyEdit(readFileSync(file, 'utf8'), mutation) }
      const { testFile, failure } = await sendRequest(child, { testFiles, mutant })
      if (testFile !== undefined) testFiles = [...new Set([testFile, ...testFiles])]
      else if (failure !== undefined) child = startProcess()
      yield [mutation, failure]
    }
    // A mutant that had damaged the process would have made all later ones look killed.
    await checkUnmutated()
  } finally {
    child.kill('SIGKILL')
  }
}
