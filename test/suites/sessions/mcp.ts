/** The client and server of the official MCP SDK, and express-session's memory store. */

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { check, checkShares, mapConcurrently, type Scenario, timeoutMs, withRig } from './rig.js'

const sessionCount = 200
const concurrency = 50
const callCount = 3
const steps = 4

export function mcpSessions(transport: 'streamableHttp' | 'sse', isProxied: boolean): Scenario {
  return (folder) =>
    withRig(folder, { app: ['mcp.mjs'], isProxied }, async ({ url }) => {
      const load = (name: string) =>
        createRequire(join(folder, 'package.json'))(`@modelcontextprotocol/sdk/client/${name}.js`)
      const { Client } = load('index')
      const { StreamableHTTPClientTransport, SSEClientTransport } = load(transport)
      const createTransport = () =>
        transport === 'sse'
          ? new SSEClientTransport(new URL('/sse', url))
          : new StreamableHTTPClientTransport(new URL('/mcp', url))
      const errors: Error[] = []
      let progressTotal = 0
      const clients = await mapConcurrently(sessionCount, concurrency, async () => {
        const client = new Client({ name: 'test', version: '1.0.0' })
        client.onerror = (error: Error) => errors.push(error)
        await client.connect(createTransport(), { timeout: timeoutMs })
        return client
      })
      try {
        const pids = await mapConcurrently(sessionCount, sessionCount, async (index) => {
          let result = { calls: 0, pid: 0 }
          for (let call = 1; call <= callCount; call++) {
            let progressCount = 0
            const options = { onprogress: () => progressCount++, timeout: timeoutMs }
            const tool = { name: 'count', arguments: { steps } }
            const { content } = await clients[index].callTool(tool, undefined, options)
            result = JSON.parse(content[0].text)
            check(result.calls === call, 'a call reached another session')
            // The SDK drops a notification that arrives in the same read as the result.
            progressTotal += progressCount
          }
          return result.pid
        })
        const realErrors = errors.filter(({ message }) => !message.includes('unknown token'))
        check(realErrors.length === 0, `${realErrors.length} errors, such as ${realErrors[0]}`)
        const received = progressTotal + errors.length
        check(received === sessionCount * callCount * steps, `${received} notifications arrived`)
        return `${sessionCount} sessions, ${received} notifications, largest share ${checkShares(pids).toFixed(2)}`
      } finally {
        await Promise.all(clients.map((client) => client.close()))
      }
    })
}

export function cookieSessions(isProxied: boolean): Scenario {
  const options = { app: ['express-session.mjs'], flags: ['--sticky', 'cookie:connect.sid'] }
  const viewCount = 10
  return (folder) =>
    withRig(folder, { ...options, isProxied }, async ({ url }) => {
      const pids = await mapConcurrently(sessionCount, concurrency, async () => {
        let cookie = ''
        let pid = 0
        for (let view = 1; view <= viewCount; view++) {
          const response = await fetch(url, { headers: { cookie } })
          cookie ||= response.headers.get('set-cookie')?.split(';')[0] ?? ''
          const result = (await response.json()) as { views: number; pid: number }
          check(result.views === view, `request ${view} of a visitor counted as ${result.views}`)
          pid = result.pid
        }
        return pid
      })
      return `${sessionCount} visitors, largest share ${checkShares(pids).toFixed(2)}`
    })
}
