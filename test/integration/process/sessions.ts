/** Helpers for tests of sticky sessions, which need connections to particular kids. */

import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { Connection, type HttpResult, type Request } from '../../support/clients/http.js'
import { resolveEndpoint, type Target } from '../../support/clients/tcp.js'
import { listOpenFds, waitUntil } from '../../support/harness/processes.js'
import { fixture, type TestServer } from '../../support/harness/test-server.js'

/** `fair` lets new connections reach every kid in turn. */
const pool = { kids: 2, pick: 'fair', reloadCheck: 'off' } as const
/** The app of fixtures/apps/sessions.js in two kids, as a program and as a handler. */
export const sessionProgram = { ...pool, app: fixture('listening/sessions.js') }
export const sessionHandler = {
  ...pool,
  handler: fixture('apps/sessions.js'),
  protocol: 'http',
} as const

/** The kid that produced a response. */
export function pidOf({ headers }: HttpResult): number {
  return Number(headers['x-pid'])
}

/**
 * Opens connections until one belongs to the kid with this pid. The parent prefers the kid with the
 * fewest requests, so each connection of another kid has one in progress until then.
 */
export async function connectToKid(target: Target, pid: number): Promise<Connection> {
  let found: Connection | undefined
  let endMisses = () => {}
  const isOver = new Promise<void>((resolve) => {
    endMisses = resolve
  })
  async function* slowBody() {
    yield 'x'
    await isOver
  }
  const misses: Promise<void>[] = []
  const tryOnce = async () => {
    const connection = new Connection(target)
    const isHit = pidOf(await connection.request('/')) === pid
    if (!connection.isReusable) await connection.disconnect()
    else if (isHit) found = connection
    else {
      // Wait until it has its slot, or the next connection could queue up behind it.
      await new Promise<unknown>((resolve) => {
        const request = connection.request({ path: '/echo', body: slowBody(), onHeaders: resolve })
        misses.push(request.then(() => connection.disconnect()).then(resolve))
      })
    }
    return found !== undefined
  }
  await waitUntil(tryOnce, `a connection to the kid ${pid}`).finally(endMisses)
  await Promise.all(misses)
  return found as Connection
}

/** Repeats an exchange that a kid has cut short: on a busy machine, it closes some connections. */
export async function repeatUntil<Result>(
  exchange: () => Promise<Result>,
  isComplete: (result: Result) => boolean,
): Promise<Result> {
  let result = await exchange()
  for (let tries = 1; tries < 10 && !isComplete(result); tries++) result = await exchange()
  return result
}

/** Sends one request on a connection of the kid with this pid. */
export async function sendToKid(
  target: Target,
  pid: number,
  request: Request,
): Promise<HttpResult> {
  const connection = await connectToKid(target, pid)
  return connection.request(request).finally(() => connection.disconnect())
}

/** Creates an MCP session in a kid, and returns the header that names it. */
export async function openSession(target: Target, pid: number): Promise<Record<string, string>> {
  const { headers } = await sendToKid(target, pid, { method: 'POST', path: '/mcp' })
  return { 'Mcp-Session-Id': headers['mcp-session-id'] as string }
}

/** Creates an Engine.IO session in a kid, and returns the path of its long polls. */
export async function openPollingSession(target: Target, pid: number): Promise<string> {
  const path = '/engine.io/?EIO=4&transport=polling'
  const { text } = await sendToKid(target, pid, { path })
  return `${path}&sid=${JSON.parse(text.slice(1)).sid}`
}

/** The pids of the two kids of a server, and a session in the first. */
export async function twoKids(served: TestServer, target: Target = resolveEndpoint(served)) {
  const [owner, other] = served.livePids as [number, number]
  return { owner, other, headers: await openSession(target, owner) }
}

/** The path of a kid's relay socket, if it has one. */
export function relaySocketOf(pid: number): string | undefined {
  const fds = listOpenFds(pid).join('\n')
  return readFileSync('/proc/net/unix', 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .find(([, , , , , , inode, path = '']) => {
      return dirname(path).includes('preforkd-relay-') && fds.includes(`socket:[${inode}]`)
    })?.[7]
}
