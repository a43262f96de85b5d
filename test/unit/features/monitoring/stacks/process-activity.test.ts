/** What the parent can learn from /proc about a kid that does not respond. */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, writeSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { type Test, test } from 'tap'
import type { ReportedEffect } from '../../../../../src/core/events.js'
import { createProcessActivitySampler } from '../../../../../src/features/monitoring/stacks/process-activity.js'
import { readOrEmpty } from '../../../../../src/system/processes/proc.js'
import { readProcessStat } from '../../../../../src/system/processes/stat.js'
import { describeSyscall } from '../../../../../src/system/processes/system-call.js'
import { findListenerUid } from '../../../../../src/system/sockets/listening-user.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { signal, waitUntil } from '../../../../support/harness/processes.js'
import { ScriptedServer } from '../../scripted-server.js'

/** Starts a `cat` and waits until it sleeps in a read of a FIFO. */
async function startReader(t: Test) {
  const fifo = join(shortTempDirectory(t), 'fifo')
  execFileSync('mkfifo', [fifo])
  const fd = openSync(fifo, 'r+')
  const child = spawn('cat', { stdio: [fd, 'pipe', 'ignore'] })
  writeSync(fd, 'x')
  closeSync(fd)
  const closed = once(child, 'close')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await closed
  })
  const pid = child.pid as number
  // After its echo, it has nothing left to do but read.
  await once(child.stdout as Readable, 'data')
  await waitUntil(() => readProcessStat(pid)?.state === 'S', 'cat to sleep')
  return { pid, fifo }
}

function setUp(t: Test, pid: number) {
  const clock = new FakeClock(t)
  const server = new ScriptedServer()
  server.pids.set(1, pid)
  const activity = createProcessActivitySampler(server.view)
  const describeAfter = (ms: number) => {
    clock.advance(ms)
    activity.onTick?.()
    return activity.getKidActivity?.(1)?.processSummary
  }
  return { server, activity, describeAfter }
}

test('createProcessActivitySampler: samples a kid only after 100 ms in a state other than idle', async (t) => {
  const { pid } = await startReader(t)
  await signal(pid, 'SIGSTOP')
  const { server, activity, describeAfter } = setUp(t, pid)
  t.equal(describeAfter(1_000), '')
  server.setKid(1, { stage: 'leaving', since: 2_000 })
  t.equal(describeAfter(100), '')
  t.equal(describeAfter(1), 'stopped by a signal')
  activity.onEvent?.({ type: 'up', kid: 1 } as ReportedEffect)
  t.not(activity.getKidActivity?.(1)?.processSummary, '')
  activity.onEvent?.({ type: 'gone', kid: 1 } as ReportedEffect)
  t.equal(activity.getKidActivity?.(1)?.processSummary, '')
})

test('createProcessActivitySampler: CPU usage needs two samples that are 0.1 to 3 s apart', async (t) => {
  // This process is running whenever it reads its own state.
  const { server, describeAfter } = setUp(t, process.pid)
  server.setKid(1, { stage: 'leaving', since: 0 })
  t.equal(describeAfter(0), 'running')
  t.equal(describeAfter(99), 'running')
  t.match(describeAfter(100), /^running, \d+ % of the last 0\.1 s$/)
  t.match(describeAfter(3_000), /^running, \d+ % of the last 3\.0 s$/)
  t.equal(describeAfter(3_001), 'running')
})

test('createProcessActivitySampler: describes a kid that uses no CPU as "asleep"', async (t) => {
  const { pid } = await startReader(t)
  const { server, describeAfter } = setUp(t, pid)
  server.setKid(1, { stage: 'leaving', since: 0 })
  t.strictSame([describeAfter(0), describeAfter(1_000)], ['asleep', 'asleep'])
})

test('describeSyscall: names the file that a process is reading', async (t) => {
  const { pid, fifo } = await startReader(t)
  if (readOrEmpty(`/proc/${pid}/syscall`) === '') t.equal(describeSyscall(pid), undefined)
  else t.equal(describeSyscall(pid), `reading ${fifo}`)
})

test('findListenerUid: returns the owner of a loopback listener, or undefined if there is none', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  t.equal(await findListenerUid((server.address() as AddressInfo).port), process.geteuid?.())
  t.equal(await findListenerUid(0), undefined)
})

test('findListenerUid: a port with a connection, but without a listener, has no owner', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  t.teardown(() => client.destroy())
  await once(client, 'connect')
  t.equal(await findListenerUid(Number(client.localPort)), undefined)
})
