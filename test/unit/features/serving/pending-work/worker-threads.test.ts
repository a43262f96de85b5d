/** Which message ports a drain takes for tasks of a thread pool. */

import { MessageChannel, Worker } from 'node:worker_threads'
import { type Test, test } from 'tap'
import { WorkerThreads } from '../../../../../src/features/serving/pending-work/worker-threads.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { restoreSubscriptions } from '../apps/kid/restore-globals.js'

const scope = { timersDeadline: Number.POSITIVE_INFINITY, backgroundDeadline: 0 }

function watchThreads(t: Test) {
  restoreSubscriptions(t)
  const threads = new WorkerThreads()
  const { port1: port } = new MessageChannel()
  t.teardown(() => port.close())
  const startThread = () => {
    const worker = new Worker('setInterval(() => {}, 1_000)', { eval: true, execArgv: [], env: {} })
    worker.unref()
    t.teardown(() => worker.terminate())
    return worker
  }
  const countTasks = () => threads.listPending(scope as never).length
  return { threads, port, startThread, countTasks }
}

test("WorkerThreads: a port is a task while it is ref'd and a thread lives", async (t) => {
  const { threads, port, startThread, countTasks } = watchThreads(t)
  threads.markAsBackgroundWork()
  port.ref()
  t.equal(countTasks(), 0, 'without a thread, it is a channel that only listens')
  const worker = startThread()
  t.equal(countTasks(), 1)
  port.unref()
  t.equal(countTasks(), 0, 'the pool is idle')
  port.ref()
  await worker.terminate()
  t.equal(countTasks(), 0)
})

test("WorkerThreads: a port from the startup is no task until it has been unref'd", async (t) => {
  const { threads, port, startThread, countTasks } = watchThreads(t)
  startThread()
  port.ref()
  threads.markAsBackgroundWork()
  t.equal(countTasks(), 0)
  const countsNextTask = () => {
    port.ref()
    const count = countTasks()
    port.unref()
    return count === 1
  }
  await t.resolves(waitUntil(countsNextTask, 'a later task to count'))
})
