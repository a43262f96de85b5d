/** Reloads of a TCP handler whose clients stay connected, as those of a connection pool do. */

import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { portOf } from '../../support/clients/tcp.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { type TestServer, withServer } from '../../support/harness/test-server.js'
import { Site } from '../cli/releases.js'

const clientCount = 6
const pauseMs = 50

/** Clients that send one line after another, and reconnect when they are closed. */
class ClientPool {
  /** Each client's answers. `closed` stands for the end of a connection. */
  readonly answers: string[][] = Array.from({ length: clientCount }, () => [])
  readonly #loops: Promise<void>[]
  #isStopped = false

  constructor(port: number) {
    this.#loops = this.answers.map(async (answers) => {
      while (!this.#isStopped) {
        await this.#converse(port, answers)
        answers.push('closed')
        await letTimePass(pauseMs)
      }
    })
  }

  /** The releases that have answered any client. */
  get releases(): string[] {
    return [...new Set(this.answers.flat())].filter((answer) => answer !== 'closed').sort()
  }

  /** For each client, how often it has lost a connection. */
  get closeCounts(): number[] {
    return this.answers.map((answers) => answers.filter((each) => each === 'closed').length)
  }

  waitForRelease(name: string): Promise<void> {
    const isServed = (answers: string[]) => answers.at(-1) === name
    return waitUntil(() => this.answers.every(isServed), `${name} to serve every client`)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }

  #converse(port: number, answers: string[]): Promise<void> {
    const socket = connect(port, '127.0.0.1')
    const lines = createInterface({ input: socket }).on('error', () => {})
    lines.on('line', async (answer) => {
      answers.push(answer)
      await letTimePass(pauseMs)
      if (this.#isStopped) socket.destroy()
      else if (socket.writable) socket.write('ask\n')
    })
    socket.write('ask\n')
    return new Promise((resolve) => socket.once('close', () => resolve()))
  }
}

/** A release that answers with its name, unless the expression `fails` is true at a connection. */
function release(name: string, fails = 'false') {
  return {
    'handler.mjs': `import { existsSync } from 'node:fs'
      import { pipeline } from 'node:stream/promises'
      let connectionCount = 0
      export default (socket, { signal }) => {
        connectionCount++
        if (${fails}) throw new Error('broken')
        return pipeline(socket, async function* (input) {
          for await (const _ of input) yield '${name}\\n'
        }, socket, { signal })
      }`,
  }
}

const isOutage = `existsSync(new URL('../outage', import.meta.url))`

function withClientPool(
  title: string,
  body: (t: Test, served: TestServer, site: Site, pool: ClientPool) => Promise<void>,
): void {
  let site: Site
  const createOptions = (t: Test) => {
    site = new Site(t)
    site.link('one', release('one', isOutage))
    const mayLog = [/failed/, /was rejected/]
    return { handler: site.path('current', 'handler.mjs'), kids: 3, slots: 100, mayLog }
  }
  withServer(title, createOptions, async (t, served) => {
    await served.event('idle', () => true, 3)
    const pool = new ClientPool(portOf(served))
    try {
      await pool.waitForRelease('one')
      await body(t, served, site, pool)
    } finally {
      await pool.stop()
    }
  })
}

function listGenerations({ server }: TestServer): number[] {
  const servingKids = server.status().kids.filter(({ state }) => state !== 'leaving')
  return servingKids.map(({ generation }) => generation)
}

withClientPool(
  'pooled clients: a release that always throws is rejected, and the pool is restored',
  async (t, served, site, pool) => {
    site.link('bad', release('bad', 'true'))
    const rejection = t.rejects(
      served.server.reload(),
      /failed the check, because (\d+) of \1 connections failed \(old release: 0 of \d\); kid [23] was drained to make its clients reconnect.*generation 1 keeps serving; if it needs time to warm up/,
    )
    await served.logged(/^kid [23] leaves: reload, whose check needs clients that reconnect/)
    t.type(served.server.status().canary?.movedClientsAt, 'number')
    await rejection
    await pool.waitForRelease('one')
    await served.until(() => listGenerations(served).length === 3)
    t.strictSame(listGenerations(served), [1, 1, 1])
    t.strictSame(pool.releases, ['one'])
    t.ok(pool.closeCounts.includes(0), 'the clients of the other kids have kept their connections')
  },
)

withClientPool(
  'pooled clients: after a deploy in place, no kid of the rejected code joins the pool',
  async (t, served, site, pool) => {
    site.write('one', release('bad', 'true'))
    await t.rejects(served.server.reload(), /failed the check/)
    await pool.waitForRelease('one')
    await served.event('gone', ({ kid }) => kid === 4)
    t.strictSame([listGenerations(served), served.counters.spawns], [[1, 1], 4])
    t.has(served.server.status().release, { frozen: true })
  },
)

withClientPool(
  'pooled clients: a release that fails its first 10 connections is deployed',
  async (t, served, site, pool) => {
    site.link('two', release('two', 'connectionCount <= 10'))
    const { passed, summary } = await served.server.reload()
    t.equal(passed, false)
    t.match(summary, /10 of \d+ connections failed, \d still open/)
    await pool.waitForRelease('two')
    t.strictSame(listGenerations(served), [2, 2, 2])
  },
)

withClientPool(
  'pooled clients: an outage that both releases suffer does not reject the new one',
  async (t, served, site, pool) => {
    site.write('.', { outage: '' })
    site.link('two', release('two', isOutage))
    t.has(await served.server.reload(), { generation: 2, passed: false })
    site.prune('outage')
    await pool.waitForRelease('two')
  },
)
