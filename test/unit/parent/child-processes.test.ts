/** `killChildren`: descendants that have left the process group are found by scanning. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'tap'
import { ChildProcesses } from '../../../src/parent/kids/child-processes.js'
import { ProcessTree } from '../../../src/parent/kids/process-tree.js'
import { FakeClock } from '../../support/harness/fake-clock.js'
import { isAlive, killAll, waitUntil } from '../../support/harness/processes.js'
import { FakeProc, firstFakePid } from './fake-proc.js'
import { hasSettled } from './fakes.js'

test('ChildProcesses: a recorded detached child ends after its kid was killed', async (t) => {
  const script = "setsid sh -c 'echo $$; exec sleep 600' & wait"
  const kid = spawn('sh', ['-c', script], { detached: true, stdio: ['ignore', 'pipe', 'ignore'] })
  const child = Number((await once(kid.stdout, 'data'))[0])
  t.teardown(() => killAll([child].filter(isAlive)))
  const children = new ChildProcesses(() => kid.pid)
  children.start()
  kid.kill('SIGKILL')
  await once(kid, 'exit')
  t.ok(isAlive(child))
  const closed = once(kid, 'close')
  children.onReaped()
  await Promise.all([children.end(), closed])
  await waitUntil(() => !isAlive(child), 'the child to exit')
})

test('ChildProcesses: scans every second, and kills what ignores SIGTERM for 2 s', async (t) => {
  const [clock, proc] = [new FakeClock(t), new FakeProc(t)]
  const kid = proc.spawn()
  const children = new ChildProcesses(() => kid.pid)
  children.start()
  const stubborn = Object.assign(proc.spawn(kid, { detached: true }), { ignoresSigterm: true })
  await clock.advanceAsync(1_000)
  proc.exit(kid)
  children.onReaped()
  await clock.advanceAsync(1_999)
  t.strictSame([stubborn.signals, await hasSettled(children.end())], [['SIGTERM'], false])
  await clock.advanceAsync(1)
  t.strictSame([stubborn.signals, await hasSettled(children.end())], [['SIGTERM', 'SIGKILL'], true])
  t.equal(clock.timerCount, 0)
})

test('ChildProcesses: waits no longer than its processes take to exit', async (t) => {
  const [clock, proc] = [new FakeClock(t), new FakeProc(t)]
  const kid = proc.spawn()
  const child = proc.spawn(kid)
  let pid: number | undefined
  const children = new ChildProcesses(() => pid)
  children.start()
  pid = kid.pid
  children.recordDescendants()
  proc.exit(kid)
  children.onReaped()
  await clock.advanceAsync(50)
  t.strictSame([child.signals, await hasSettled(children.end())], [['SIGTERM'], true])
  const neverSpawned = new ChildProcesses(() => undefined)
  neverSpawned.start()
  neverSpawned.onReaped()
  t.ok(await hasSettled(neverSpawned.end()), 'a kid without a pid has nothing to wait for')
})

test('ProcessTree: signals each descendant once, and no other process', async (t) => {
  const proc = new FakeProc(t)
  const root = Object.assign(proc.spawn(), { threads: ['S'] })
  const detach = { detached: true }
  const [inGroup, detached] = [proc.spawn(root), proc.spawn(root, detach)]
  const grandchild = proc.spawn(detached, detach)
  const [zombie, reused] = [proc.spawn(root, detach), proc.spawn(root, detach)]
  const all = [root, inGroup, detached, grandchild, zombie, reused, proc.spawn()]
  for (const each of all) each.ignoresSigterm = true
  const tree = new ProcessTree(root.pid)
  tree.scanDescendants()
  zombie.state = 'Z'
  reused.startedAt++
  t.ok(tree.signal('SIGTERM'))
  t.strictSame(
    all.map(({ signals }) => signals.length),
    [1, 1, 1, 1, 0, 0, 0],
  )
})

test('ProcessTree: is alive while its group or a detached process is, and ignores a reused group id', async (t) => {
  const proc = new FakeProc(t)
  const root = proc.spawn()
  const tree = new ProcessTree(root.pid)
  t.ok(tree.signal(0), 'the group alone')
  const detached = proc.spawn(root, { detached: true })
  tree.scanDescendants()
  proc.exit(root)
  t.ok(tree.signal(0), 'a detached process alone')
  proc.exit(detached)
  const stranger = Object.assign(proc.spawn(), { group: firstFakePid })
  t.notOk(tree.signal('SIGKILL'))
  t.strictSame(stranger.signals, [], 'a new group with the same id is left alone')
})

test('ProcessTree: one scan reads at most 1,000 files', async (t) => {
  const proc = new FakeProc(t)
  const countFound = (threadCount: number, childCount: number) => {
    const root = Object.assign(proc.spawn(), { threads: Array(threadCount - 1).fill('S') })
    const children = Array.from({ length: childCount }, () => proc.spawn(root, { detached: true }))
    new ProcessTree(root.pid).signal('SIGKILL')
    return children.filter(({ signals }) => signals.length > 0).length
  }
  t.strictSame([countFound(990, 20), countFound(1_000, 1)], [10, 0])
})
