/** Taking the stack of a real process, through the addon. */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, readSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { KidStack } from '../../../../../src/features/monitoring/stacks/kid-stack.js'
import type { Options } from '../../../../../src/options/registry.js'
import { openSharedMemory } from '../../../../../src/system/files/shared-memory.js'
import { handlesSignal } from '../../../../../src/system/processes/inspector-signal.js'
import {
  explainUnsupportedNode,
  stackSignal,
} from '../../../../../src/system/processes/stack-signal.js'
import { readProcessStat } from '../../../../../src/system/processes/stat.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { waitUntil, withTimeout } from '../../../../support/harness/processes.js'
import { fixture } from '../../../../support/harness/test-server.js'

const recordBytes = 2 ** 19
const options = {} as Options
const systemUrl = new URL('../../../../../.tap/src/system/', import.meta.url)

/** Runs CommonJS code in a process with the handler. The code calls `ready` once it has begun. */
async function startKid(t: Test, code: string, { setUp = '', parent = process.pid } = {}) {
  const directory = shortTempDirectory(t)
  const file = join(directory, 'app.cjs')
  writeFileSync(file, code)
  const main = `
    import { writeSync } from 'node:fs'
    import { mapFile } from '${systemUrl}descriptors.js'
    import { installStackSignal } from '${systemUrl}processes/stack-signal.js'
    ${setUp}
    installStackSignal(new Uint8Array(mapFile(3, ${recordBytes})), ${parent})
    globalThis.ready = () => writeSync(1, 'x')
    await import('${file}')`
  writeFileSync(join(directory, 'main.mjs'), main)
  const fd = openSharedMemory(recordBytes) as number
  const kid = spawn(process.execPath, [join(directory, 'main.mjs')], {
    stdio: ['pipe', 'pipe', 'inherit', fd],
  })
  const closed = once(kid, 'close')
  t.teardown(async () => {
    kid.kill('SIGKILL')
    await closed
    closeSync(fd)
  })
  await withTimeout(once(kid.stdout as NodeJS.ReadableStream, 'data'), 'the kid to start')
  const pid = kid.pid as number
  const read = (size: number) => {
    const bytes = Buffer.alloc(Math.min(size, recordBytes))
    return bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, 0))
  }
  const signalIfHandled = (signal: number) =>
    handlesSignal(pid, signal) && process.kill(pid, signal)
  const sendSignal = () =>
    kid.exitCode === null && !kid.signalCode && process.kill(pid, stackSignal)
  const stack = new KidStack({ pid, signalIfHandled }, read, options)
  return { kid, closed, directory, file, stack, sendSignal, sequence: () => read(4).readUInt32LE() }
}

const spin = 'function spin() { ready(); for (;;); }\n'

test('KidStack: takes the stack of an endless loop, and concurrent callers share it', async (t) => {
  const { stack, file } = await startKid(t, `${spin};(function outer() { spin() })()`)
  const capture = stack.capture()
  t.equal(stack.capture(), capture)
  // A capture may catch the kid before `ready` has returned.
  await waitUntil(
    async () => (await stack.capture()).stack[0]?.startsWith('spin') === true,
    'the loop',
  )
  const [first, second] = stack.lastCapture?.stack ?? []
  t.match(first, `spin (${file}:1:`)
  t.equal(second, `outer (${file}:2:22)`)
})

/** Captures the stack of a kid that sleeps until its stdin gets a byte, 300 ms later. */
async function captureWhileAsleep(stack: KidStack, kid: ChildProcess) {
  await waitUntil(() => readProcessStat(kid.pid as number)?.state === 'S', 'the kid to sleep')
  setTimeout(() => kid.stdin?.write('x'), 300)
  return (await stack.capture()).stack
}

test('KidStack: the function that runs after a blocking call is not blamed', async (t) => {
  const code = `
    function innocent() { for (;;); }
    ready(); require('node:fs').readSync(0, Buffer.alloc(1)); innocent()`
  const { stack, kid } = await startKid(t, code)
  const [note, next] = await captureWhileAsleep(stack, kid)
  t.equal(note, '(in native code or idle; the frames below ran next)')
  t.ok(next)
})

test('KidStack: a kid that waits for events has no stack, although it soon gets one', async (t) => {
  const { stack, kid } = await startKid(t, 'process.stdin.resume(); setImmediate(ready)')
  t.strictSame(await captureWhileAsleep(stack, kid), [])
})

test('KidStack: the function that runs between short native calls is not blamed', async (t) => {
  const code = `
    const numbers = Float64Array.from({ length: 300_000 }, Math.random), copy = numbers.slice()
    function sort() { copy.set(numbers); copy.sort() }
    function innocent() {}
    ready(); for (;;) innocent(sort())`
  const { stack } = await startKid(t, code)
  let lateCount = 0
  for (let i = 0; i < 10; i++)
    if ((await stack.capture()).stack[0]?.startsWith('(in native code')) lateCount++
  // A sort takes about 20 ms, so one capture in 100 comes in its last 0.2 ms.
  t.ok(lateCount >= 6, `${lateCount} of 10 captures name native code`)
})

test('KidStack: a deep stack with long names fits, although its inline map does not', async (t) => {
  const name = 'é'.repeat(2_000)
  const fields = {
    sources: ['app.ts'],
    mappings: 'AAIE',
    sourcesContent: ['x'.repeat(recordBytes)],
  }
  const map = `data:application/json;base64,${btoa(JSON.stringify(fields))}`
  const code = `function ${name}(n) { if (n > 0) ${name}(n - 1); ready(); for (;;); } ${name}(500)`
  const { stack, directory } = await startKid(t, `${code}\n//# sourceMappingURL=${map}`)
  const frames = (await stack.capture()).stack
  // The kid may still be in the native call of `ready`.
  t.equal(frames.filter((frame) => !frame.startsWith('(in native code')).length, 20)
  t.equal(
    frames.at(-1),
    `${'é'.repeat(127)} (${directory}/app.ts:5:3)`,
    'the map is read from the file',
  )
})

test('KidStack: no kind of work is harmed by captures, nor is a worker thread', async (t) => {
  const workloads = JSON.stringify(fixture('stack-workloads.cjs'))
  const code = `
    const { Worker } = require('node:worker_threads')
    new Worker('setInterval(() => {}, 1)', { eval: true }).unref()
    const work = Object.values(require(${workloads}))
    let isDone = false
    process.stdin.on('end', () => (isDone = true)).resume()
    ;(async () => {
      for (let round = 0; round < 3 || !isDone; round++) {
        if (round === 0) ready()
        for (const each of work) await each()
        await new Promise(setImmediate)
      }
    })()`
  const { kid, closed, sendSignal, sequence } = await startKid(t, code)
  const timer = setInterval(sendSignal, 1)
  t.teardown(() => clearInterval(timer))
  await waitUntil(() => sequence() >= 2 * 200, '200 captures')
  kid.stdin?.end()
  t.strictSame(await withTimeout(closed, 'the exit'), [0, null])
})

for (const [how, code] of [
  ['when its event loop is empty', 'process.exitCode = 3'],
  ['with process.exit()', 'process.exit(3)'],
]) {
  test(`KidStack: a kid that exits ${how} keeps its exit code during captures`, async (t) => {
    const app = `ready(); process.stdin.on('end', () => { ${code} }).resume()`
    const { kid, closed, sendSignal } = await startKid(t, app)
    kid.stdin?.end()
    for (let count = 0; count < 20_000 && sendSignal(); count++) await nextTurn()
    t.strictSame(await withTimeout(closed, 'the exit'), [3, null])
  })
}

test('KidStack: a signal from another process than the parent is ignored', async (t) => {
  const { stack, kid, sequence } = await startKid(t, 'ready(); setInterval(() => {}, 5)', {
    parent: 1,
  })
  t.hasStrict(await stack.capture(), { whyUnavailable: '' })
  t.strictSame([sequence(), kid.signalCode], [0, null])
})

test('KidStack: on an untested major version of Node.js a kid is not signaled', async (t) => {
  const setUp = "Object.defineProperty(process.versions, 'node', { value: '25.1.0' })"
  const { stack, kid } = await startKid(t, 'ready(); process.stdin.resume()', { setUp })
  const real = process.versions.node
  Object.defineProperty(process.versions, 'node', { value: '25.1.0' })
  t.teardown(() => void Object.defineProperty(process.versions, 'node', { value: real }))
  const { whyUnavailable } = await stack.capture()
  t.equal(
    whyUnavailable,
    'preforkd takes stacks only on Node.js 20, 22, 24, 26, and this is 25.1.0',
  )
  t.notOk(handlesSignal(kid.pid as number, stackSignal))
  t.equal(explainUnsupportedNode(real), undefined)
})
