/** How sticky sessions attach to a kid. */

import { readdirSync } from 'node:fs'
import { createServer } from 'node:http'
import t from 'tap'
import { routerOf } from '../../../../../src/features/serving/http/request-router.js'
import { serverHooks } from '../../../../../src/features/serving/http/server/server-hooks.js'
import { attach } from '../../../../../src/features/serving/sticky/in-kids.js'
import { createKids } from './test-kids.js'

t.test(
  'sticky sessions: a kid routes only HTTP servers, and removes its relay socket on exit',
  async (t) => {
    const start = createKids(t)
    const { sessions, directory } = start(1)
    sessions.claimSession({ protocol: 'MCP', id: 'a' })
    const feature = attach(start(2).kid as never)
    const observe = serverHooks.pop()
    for (const isHttp of [true, false]) {
      const server = createServer()
      observe?.(server, isHttp)
      t.equal(routerOf(server) !== undefined, isHttp)
    }
    feature.onHandlerLoaded?.()
    t.equal(readdirSync(directory).length, 2)
    await feature.flushBeforeExit?.(0)
    t.equal(readdirSync(directory).length, 1)
  },
)
