/** A typical node:cluster server: SIGHUP replaces its workers, and SIGTERM drains them. */

import cluster from 'node:cluster'
import { createServer } from 'node:http'

const processes = Number(process.argv[2])

if (cluster.isPrimary) {
  let ending = false
  let up = 0
  cluster.on('listening', () => ++up === processes && console.error('ready: '))
  cluster.on('exit', (worker) => ending || worker.exitedAfterDisconnect || cluster.fork())
  for (let i = 0; i < processes; i++) cluster.fork()
  process.on('SIGHUP', () => {
    for (const old of Object.values(cluster.workers)) {
      cluster.fork().once('listening', () => old.disconnect())
    }
  })
  process.on('SIGTERM', () => {
    ending = true
    // Workers keep serving while a balancer reuses their connections, so a real deployment has to
    // kill them eventually.
    setTimeout(() => process.exit(1), 10_000)
    cluster.disconnect(() => process.exit())
  })
} else {
  const { default: app } = await import('./app.mjs')
  createServer({ keepAliveTimeout: 15_000 }, app).listen(8000)
}
