/**
 * A typical node:cluster primary for a program that calls listen(). Usage: cluster.mjs rr|none
 * PROCESSES PROGRAM
 */

import cluster from 'node:cluster'

const [policy, processes, exec] = process.argv.slice(2)
cluster.schedulingPolicy = policy === 'none' ? cluster.SCHED_NONE : cluster.SCHED_RR
cluster.setupPrimary({ exec, args: [] })
for (let i = 0; i < Number(processes); i++) cluster.fork()
cluster.on('exit', (worker) => worker.exitedAfterDisconnect || cluster.fork())

// Rolling restart: fork a new worker, and disconnect an old one once the new one listens.
process.on('SIGHUP', async () => {
  for (const old of Object.values(cluster.workers)) {
    const next = cluster.fork()
    await new Promise((resolve) => next.once('listening', resolve))
    old.disconnect()
  }
})
