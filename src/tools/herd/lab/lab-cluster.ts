/**
 * The lab's node:cluster server. Usage: lab-cluster.js cluster-rr|cluster-none|cluster-reuseport
 * KIDS [PORT]. The listener is fd 3.
 */

import cluster from 'node:cluster'
import { createServer } from 'node:net'
import { signalProcess } from '../../../system/processes/start-process.js'

const [strategy, kids, port] = process.argv.slice(2)
cluster.schedulingPolicy = strategy === 'cluster-rr' ? cluster.SCHED_RR : cluster.SCHED_NONE

if (cluster.isPrimary) {
  const kidProcesses = Array.from({ length: Number(kids) }, () => cluster.fork())
  let runningCount = kidProcesses.length
  cluster.on('exit', () => {
    runningCount--
    // A measurement is invalid with a kid missing, so kill them all.
    process.exitCode = 1
    for (const kid of kidProcesses) signalProcess(kid.process, 'SIGKILL')
    if (runningCount === 0) process.exit()
  })
  process.on('SIGTERM', () => {
    for (const kid of kidProcesses) signalProcess(kid.process, 'SIGKILL')
  })
} else {
  const { default: handle, setup } = await import('./lab-handler.js')
  // The typings of Node.js 20 do not allow reusePort and fd here.
  const listenOptions: object =
    strategy === 'cluster-reuseport'
      ? { host: '127.0.0.1', port: Number(port), reusePort: true }
      : { fd: 3 }
  createServer(handle).listen({ ...listenOptions, backlog: 4096 }, setup)
}
