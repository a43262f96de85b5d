/**
 * Benchmarks the overhead of monitoring: one event subscriber, plus requests for status, samples
 * and metrics every second.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Connection, sendRequest } from '../clients/http.js'
import { resolveEndpoint } from '../clients/tcp.js'
import type { BenchOptions } from './arguments.js'
import { closedLoop, latenciesOf, NewConnectionClient } from './clients.js'
import { runComparison } from './comparison.js'
import { cpuTimeUs, standardCandidates } from './servers.js'

export async function benchMonitoring(options: BenchOptions): Promise<void> {
  const client = new NewConnectionClient('tcp')
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-watched-'))
  const candidates = ['alone', 'watched'].map((name) => ({
    name,
    async start() {
      const socketPath = join(folder, name)
      const flags = ['--control', socketPath, ...options.flags]
      const size = { protocol: 'tcp', kids: 4, slots: 8 } as const
      const [preforkd] = standardCandidates({ ...options, flags }, size)
      const server = await preforkd?.start()
      return server && { ...server, socketPath, isWatched: name === 'watched' }
    },
  }))
  try {
    await runComparison(options, {
      title: '32 clients in a closed loop',
      candidates,
      warmUp: (server) => client.warmUp(server, options.warmUpSeconds),
      async measure(server, round) {
        const end = server.isWatched
          ? startMonitoring(server.socketPath, options.seconds)
          : () => {}
        const before = cpuTimeUs(server)
        const result = await client.generateLoad(server, closedLoop, options.seconds, round)
        const { parent } = cpuTimeUs(server)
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
function startMonitoring(socketPath: string, seconds: number): () => void {
  const controlEndpoint = resolveEndpoint(`unix:${socketPath}`)
  const subscriber = new Connection(controlEndpoint)
  void subscriber.request({ path: '/events', timeout: (seconds + 60) * 1_000 })
  const timer = setInterval(() => {
    for (const path of ['/status', '/samples', '/metrics'])
      void sendRequest(controlEndpoint, { path })
  }, 1_000)
  return () => {
    void subscriber.disconnect()
    clearInterval(timer)
  }
}
