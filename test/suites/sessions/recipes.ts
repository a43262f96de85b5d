/** Runs the code blocks of docs/sessions.md for what sticky sessions alone cannot do. */

import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { io } from 'socket.io-client'
import { freePort } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { TestProcess } from '../../support/harness/test-process.js'
import { check, mapConcurrently, type Scenario, withRig } from './rig.js'

const clientCount = 12

/** Writes an app around the first code block under a heading, and returns the app's name. */
function writeApp(folder: string, heading: string, before: string, after: string): string {
  const page = readFileSync(new URL('../../../docs/sessions.md', import.meta.url), 'utf8')
  const [, recipe] = /```js\n(.*?)```/s.exec(page.split(`### ${heading}\n`)[1] ?? '') ?? []
  check(recipe !== undefined, `docs/sessions.md has no recipe for ${heading}`)
  writeFileSync(join(folder, 'apps/recipe.mjs'), [before, recipe, after].join('\n'))
  return 'recipe.mjs'
}

export const mcpNotifications: Scenario = (folder) => {
  const app = writeApp(
    folder,
    'MCP notifications',
    `import { createServer } from 'node:http'
    import { toNodeHandler } from '@modelcontextprotocol/node'
    import { McpServer } from '@modelcontextprotocol/server'
    function createMcpServer() {
      const server = new McpServer({ name: 'changes', version: '1.0.0' })
      server.registerTool('change', {}, () => {
        handler.notify.toolsChanged()
        return { content: [{ type: 'text', text: String(process.pid) }] }
      })
      return server
    }`,
    "createServer(toNodeHandler(handler)).listen(0, '127.0.0.1')",
  )
  return withRig(folder, { app: [app] }, async ({ url }) => {
    const load = createRequire(join(folder, 'package.json'))
    const { Client, StreamableHTTPClientTransport } = load('@modelcontextprotocol/client')
    const counts: number[] = Array(clientCount).fill(0)
    const clients = await mapConcurrently(clientCount, 1, async (index) => {
      const info = { name: 'test', version: '1.0.0' }
      const client = new Client(info, { versionNegotiation: { mode: 'auto' } })
      await client.connect(new StreamableHTTPClientTransport(new URL('/mcp', url)))
      client.setNotificationHandler('notifications/tools/list_changed', () => {
        counts[index] = (counts[index] ?? 0) + 1
      })
      await client.listen({ toolsListChanged: true })
      return client
    })
    try {
      const pids = await mapConcurrently(clientCount, clientCount, async (index) => {
        return (await clients[index].callTool({ name: 'change' })).content[0].text
      })
      await waitUntil(() => counts.every((count) => count >= clientCount), 'all notifications')
      check(Math.max(...counts) === clientCount, 'a notification arrived twice')
      return `${clientCount} clients each got ${clientCount} notifications from ${new Set(pids).size} kids`
    } finally {
      await Promise.all(clients.map((client) => client.close()))
    }
  })
}

export const stateRecovery: Scenario = async (folder) => {
  const port = await freePort()
  const redis = new TestProcess([
    'redis-server',
    '--bind',
    '127.0.0.1',
    '--port',
    `${port}`,
    '--save',
    '',
  ])
  const app = writeApp(
    folder,
    'Socket.IO connection state recovery',
    `import { createServer } from 'node:http'
    import { Server } from 'socket.io'
    process.env.REDIS_URL = 'redis://127.0.0.1:${port}'
    const server = createServer()`,
    `io.on('connection', (socket) => {
      socket.emit('hello', process.pid)
      socket.on('disconnect', () => io.to(socket.id).emit('missed'))
    })
    server.listen(0, '127.0.0.1')`,
  )
  try {
    await redis.waitUntilListening(port)
    return await withRig(folder, { app: [app] }, async ({ url }) => {
      const moves = await mapConcurrently(clientCount, clientCount, async () => {
        const client = io(url, { forceNew: true, transports: ['websocket'] })
        const pids: number[] = []
        let hasMissedEvent = false
        client.on('hello', (pid) => pids.push(pid) === 1 && client.io.engine.close())
        client.on('missed', () => {
          hasMissedEvent = true
        })
        try {
          await waitUntil(() => pids.length > 1, 'the client to reconnect')
          check(client.recovered && hasMissedEvent, 'a client has not recovered')
          return pids[0] !== pids[1]
        } finally {
          client.close()
        }
      })
      return `${clientCount} clients recovered, ${moves.filter(Boolean).length} of them in another kid`
    })
  } finally {
    redis.killAll()
  }
}
