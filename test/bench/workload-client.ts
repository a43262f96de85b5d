/** Offers a workload of the harm matrix to a server, in an open loop. */

import { Agent, request as requestHttp } from 'node:http'
import { connect, constants } from 'node:http2'
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../src/tools/herd/statistics/random.js'
import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import { generateArrivals } from './arrivals.js'
import {
  type ConnectionKind,
  defaultTimeoutMs,
  type Traffic,
  type Workload,
  workloadSeconds,
} from './workloads.js'

interface Client {
  /** Calls `onEnd` with whether a complete 200 response has arrived. Returns a way to hang up. */
  send(
    method: string,
    path: string,
    body: Buffer | undefined,
    onEnd: (isServed: boolean) => void,
  ): () => void
  close(): void
}

function createHttpClient(port: number, keepAlive: boolean): Client {
  const agent = new Agent({ keepAlive })
  return {
    send(method, path, body, onEnd) {
      const request = requestHttp({ host: '127.0.0.1', port, agent, method, path }, (response) => {
        response.resume().on('close', () => onEnd(response.complete && response.statusCode === 200))
      })
      request.on('error', () => onEnd(false)).end(body)
      return () => request.destroy()
    },
    close: () => agent.destroy(),
  }
}

function createHttp2Client(port: number): Client {
  // Its streams report the error too.
  const open = () => connect(`http://127.0.0.1:${port}`).on('error', () => {})
  let session = open()
  return {
    send(method, path, body, onEnd) {
      if (session.closed || session.destroyed) session = open()
      const stream = session.request({ ':method': method, ':path': path })
      stream.on('response', (headers) => stream.on('end', () => onEnd(headers[':status'] === 200)))
      stream
        .on('error', () => onEnd(false))
        .resume()
        .end(body)
      return () => stream.close(constants.NGHTTP2_CANCEL)
    },
    close: () => session.destroy(),
  }
}

/** Resolves to the latency, or to undefined if the request was not served in time. */
function send(client: Client, traffic: Traffic): Promise<number | undefined> {
  const { request, bodyBytes, timeoutMs = defaultTimeoutMs } = traffic
  const [method, path] = request.split(' ') as [string, string]
  const body = bodyBytes === undefined ? undefined : Buffer.allocUnsafe(bodyBytes)
  return new Promise((resolve) => {
    const sentAt = performance.now()
    const hangUp = client.send(method, path, body, (isServed) => {
      clearTimeout(timer)
      resolve(isServed ? performance.now() - sentAt : undefined)
    })
    const timer = setTimeout(() => {
      resolve(undefined)
      hangUp()
    }, timeoutMs)
  })
}

function scheduleRequests({ traffic: kinds }: Workload, seed: number) {
  const random = seededRandom(seed)
  return kinds
    .flatMap((traffic) => {
      const { perSecond, from = 0, to = workloadSeconds } = traffic
      const arrivals =
        perSecond === undefined
          ? [{ dueAt: 0 }]
          : generateArrivals([{ perSecond, seconds: to - from }], random)
      return arrivals.map(({ dueAt }) => ({ traffic, dueAt: 1_000 * from + dueAt }))
    })
    .sort((a, b) => a.dueAt - b.dueAt)
}

/** The same seed gives the same arrivals. */
export async function offerWorkload(
  port: number,
  workload: Workload,
  kind: ConnectionKind,
  seed: number,
) {
  const client =
    kind === 'HTTP/2' ? createHttp2Client(port) : createHttpClient(port, kind === 'kept-alive')
  const outcomes: Promise<number | undefined>[] = []
  const startedAt = performance.now()
  for (const { traffic, dueAt } of scheduleRequests(workload, seed)) {
    const remainingMs = startedAt + dueAt - performance.now()
    if (remainingMs >= 1) await sleep(remainingMs)
    const outcome = send(client, traffic)
    if (traffic.counts !== false) outcomes.push(outcome)
  }
  const latencies = (await Promise.all(outcomes)).filter((ms) => ms !== undefined)
  client.close()
  return {
    sent: outcomes.length,
    served: latencies.length,
    failed: outcomes.length - latencies.length,
    p50Ms: percentile(latencies, 0.5),
    p99Ms: percentile(latencies, 0.99),
  }
}
