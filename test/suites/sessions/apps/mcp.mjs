// A stateful MCP server with both HTTP transports of the official SDK. Its tool reports progress.

import { randomUUID } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js'
import { SSEServerTransport } from '@modelcontextprotocol/sdk/server/sse.js'
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js'
import express from 'express'
import { z } from 'zod'

function createServer() {
  const server = new McpServer({ name: 'counter', version: '1.0.0' })
  let calls = 0
  server.registerTool('count', { inputSchema: { steps: z.number() } }, async ({ steps }, extra) => {
    for (let progress = 1; progress <= steps; progress++) {
      const params = { progressToken: extra._meta.progressToken, progress }
      await extra.sendNotification({ method: 'notifications/progress', params })
      await setTimeout(20)
    }
    return {
      content: [{ type: 'text', text: JSON.stringify({ calls: ++calls, pid: process.pid }) }],
    }
  })
  return server
}

const transports = new Map()
const app = express().use(express.json())

app.all('/mcp', async (request, response) => {
  const id = request.get('mcp-session-id')
  let transport = transports.get(id)
  if (id === undefined) {
    transport = new StreamableHTTPServerTransport({
      sessionIdGenerator: randomUUID,
      onsessioninitialized: (newId) => transports.set(newId, transport),
    })
    await createServer().connect(transport)
  }
  if (transport === undefined) response.status(404).end('unknown session')
  else await transport.handleRequest(request, response, request.body)
})

app.get('/sse', async (_, response) => {
  const transport = new SSEServerTransport('/messages', response)
  transports.set(transport.sessionId, transport)
  await createServer().connect(transport)
})

app.post('/messages', async (request, response) => {
  const transport = transports.get(request.query.sessionId)
  if (transport === undefined) response.status(404).end('unknown session')
  else await transport.handlePostMessage(request, response, request.body)
})

app.listen(0, '127.0.0.1')
