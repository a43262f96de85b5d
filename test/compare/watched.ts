/**
 * Benchmarks the overhead of monitoring: one event subscriber, plus requests for status, samples
 * and metrics every second.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ask, Connection } from '../clients/http.js'
import { placeOf } from '../clients/tcp.js'
import type { Arguments } from './arguments.js'
import { closedLoop, latenciesOf, NewConnections } from './clients.js'
import { hold } from './contest.js'
import { cpuOf, usualContestants } from './servers.js'

export async function watched(given: Arguments): Promise<void> {
  const client = new NewConnections('tcp')
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-watched-'))
  const contestants = ['alone', 'watched'].map((name) => ({
    name,
    async start() {
      const socketPath = join(folder, name)
      const flags = ['--control', socketPath, ...given.flags]
      const size = { protocol: 'tcp', kids: 4, slots: 8 } as const
      const [preforkd] = usualContestants({ ...given, flags }, size)
      const server = await preforkd?.start()
      return server && { ...server, socketPath, isWatched: name === 'watched' }
    },
  }))
  try {
    await hold(given, {
      title: '32 clients in a closed loop',
      contestants,
      warmUp: (server) => client.warmUp(server, given.warmUp),
      async measure(server, round) {
        const end = server.isWatched ? watch(server.socketPath, given.seconds) : () => {}
        const before = cpuOf(server)
        const result = await client.make(server, closedLoop, given.seconds, round)
        const { parent } = cpuOf(server)
        end()
        return {
          'connections/s': result.answered / result.seconds,
          ...latenciesOf(result),
          'ms of CPU a second, parent': (parent - before.parent) / 1_000 / result.seconds,
        }
      },
    })
  } finally {
    await client.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Starts monitoring a server through its control socket. Returns a function that stops it. */
function watch(socketPath: string, seconds: number): () => void {
  const control = placeOf(`unix:${socketPath}`)
  const subscriber = new Connection(control)
  void subscriber.ask({ path: '/events', timeout: (seconds + 60) * 1_000 })
  const timer = setInterval(() => {
    for (const path of ['/status', '/samples', '/metrics']) void ask(control, { path })
  }, 1_000)
  return () => {
    void subscriber.leave()
    clearInterval(timer)
  }
}
