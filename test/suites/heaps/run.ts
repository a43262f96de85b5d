/** Runs one app with one heap shape under requests, and reports what became of it. */

import { Agent } from 'node:http'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../support/harness/addresses.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { Clients } from '../reloads/clients.js'

/** `flags` are those of preforkd, which plain Node.js does without. */
export const modes = {
  node: { flags: undefined, processCount: 1 },
  pool: { flags: ['--kids', '2'], processCount: 2 },
  single: { flags: ['--single'], processCount: 1 },
}

export interface Run {
  readonly shape: string
  readonly mode: keyof typeof modes
  /** The path of Node.js. */
  readonly node: string
  readonly heapMb: number
}

export interface Outcome {
  readonly hasAborted: boolean
  readonly replacedCount: number
  /** The log lines about kids that are running out of heap. */
  readonly findings: readonly string[]
  readonly requestCount: number
  readonly lostCount: number
  readonly errors: readonly string[]
  readonly slowestMs: number
  readonly outputTail: string
}

const appPath = fileURLToPath(new URL('app.cjs', import.meta.url))
const requestsPerProcess = 10
const timeoutMs = 300_000

/** Ends when the shape has ended, the app has aborted, or each kid has been replaced once. */
export async function runShape({ shape, mode, node, heapMb }: Run): Promise<Outcome> {
  const { flags, processCount } = modes[mode]
  const port = await freePort()
  const preforkd = flags ? [cliPath, '--no-config', '--listen', `127.0.0.1:${port}`, ...flags] : []
  const server = new TestProcess([node, ...preforkd, `--max-old-space-size=${heapMb}`, appPath], {
    env: { SHAPE: shape, HEAP_MB: String(heapMb), PORT: String(port) },
    timeoutMs,
  })
  const clients = new Clients(port)
  try {
    await (flags ? server.ready() : server.waitUntilListening(port))
    const firstKids = server.kids
    const newConnections = new Agent()
    let slowestMs = 0
    clients.repeat(requestsPerProcess * processCount, async () => {
      const startedAt = performance.now()
      await clients.request('/', 60_000, Math.random() < 0.5 ? newConnections : undefined)
      slowestMs = Math.max(slowestMs, performance.now() - startedAt)
    })
    const hasAborted = () => /heap out of memory/.test(server.stderr)
    const hasShapeEnded = () =>
      `${server.stdout}${server.stderr}`.split('the shape has ended').length > processCount
    const areKidsReplaced = () => flags !== undefined && !firstKids.some(isAlive)
    await waitUntil(() => hasAborted() || hasShapeEnded() || areKidsReplaced(), shape, timeoutMs)
    await clients.stop(60_000)
    return {
      hasAborted: hasAborted(),
      replacedCount: firstKids.filter((pid) => !isAlive(pid)).length,
      findings: server.lines(/is running out of heap/),
      requestCount: clients.endedCount,
      lostCount: clients.failedCount,
      errors: clients.errors,
      slowestMs,
      outputTail: server.outputTail,
    }
  } finally {
    server.killAll()
    await clients.stop()
  }
}
