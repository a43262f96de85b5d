/**
 * Checks sticky sessions with real clients and servers: `npm run suite -- sessions`. Arguments
 * select the scenarios whose names contain one of them. Needs nginx, chromium and Redis.
 */

import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { installManifest } from '../programs/folder.js'
import { cookieSessions, mcpSessions } from './mcp.js'
import { millionSessions } from './memory.js'
import { mcpNotifications, stateRecovery } from './recipes.js'
import type { Scenario } from './rig.js'
import { browserClients, nodeClients } from './socket-io.js'

const scenarios = new Map<string, Scenario>()
for (const isProxied of [false, true]) {
  const route = isProxied ? 'nginx' : 'direct'
  const options = { app: ['socket-io.mjs'], isProxied }
  scenarios.set(`polling, ${route}`, nodeClients(['polling'], options))
  scenarios.set(`upgrading, ${route}`, nodeClients(['polling', 'websocket'], options))
  scenarios.set(`chromium, ${route}`, browserClients(isProxied))
  scenarios.set(`mcp, ${route}`, mcpSessions('streamableHttp', isProxied))
  scenarios.set(`mcp over sse, ${route}`, mcpSessions('sse', isProxied))
  scenarios.set(`express-session, ${route}`, cookieSessions(isProxied))
}
scenarios.set('SIGTERM listener', nodeClients(['polling'], { app: ['socket-io.mjs', 'graceful'] }))
scenarios.set('recipe: mcp notifications', mcpNotifications)
scenarios.set('recipe: state recovery', stateRecovery)
scenarios.set('memory', millionSessions)

const manifest = readFileSync(new URL('packages.json', import.meta.url), 'utf8')
const folder = installManifest('preforkd-sessions', manifest)
cpSync(new URL('apps', import.meta.url), join(folder, 'apps'), { recursive: true })

const words = process.argv.slice(2)
let hasFailed = false
for (const [name, run] of scenarios) {
  if (words.length > 0 && !words.some((word) => name.includes(word))) continue
  try {
    console.log(`ok    ${name}: ${await run(folder)}`)
  } catch (error) {
    hasFailed = true
    console.log(`FAIL  ${name}: ${error instanceof Error ? error.message : error}`)
  }
}
// The clients of a failed scenario may still be reconnecting.
process.exit(hasFailed ? 1 : 0)
