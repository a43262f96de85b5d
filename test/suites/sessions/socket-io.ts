/** Socket.IO's own client, in Node.js and in Chromium, through several reloads. */

import { execFileSync } from 'node:child_process'
import { io, type Socket } from 'socket.io-client'
import { waitUntil } from '../../support/harness/processes.js'
import {
  check,
  checkShares,
  mapConcurrently,
  type RigOptions,
  type Scenario,
  timeoutMs,
  withRig,
} from './rig.js'

const clientCount = 1_000
const reloadCount = 5
/** How many clients connect or send at the same time. */
const concurrency = 100
/** In a reload, these clients send without a pause, which must not hold up the old kids. */
const chattyCount = 20

type Transports = ('polling' | 'websocket')[]

export function nodeClients(transports: Transports, options: RigOptions): Scenario {
  return async (folder) => {
    const clients: Socket[] = []
    const closeClients = () => clients.map((client) => client.close())
    return withRig(folder, options, async ({ url, reload }) => {
      const errors: string[] = []
      const keptPolling = new Set<object>()
      await mapConcurrently(clientCount, concurrency, async () => {
        const client = io(url, { transports, forceNew: true, timeout: timeoutMs })
        clients.push(client)
        client.on('connect_error', ({ message }) => errors.push(message))
        client.io.on('open', () => {
          const { engine } = client.io
          engine.on('upgradeError', () => keptPolling.add(engine))
        })
        client.on('disconnect', (reason) => errors.push(reason))
        await client.timeout(timeoutMs).emitWithAck('echo', 0)
      })
      const shares: number[] = []
      const seconds: number[] = []
      for (let reloads = 0; ; reloads++) {
        // In a reload, an upgrade may reach a kid that is about to exit. Its client keeps polling.
        const isSettled = ({ connected, io: { engine } }: Socket) =>
          connected &&
          (engine.transport.name === transports.at(-1) || (reloads > 0 && keptPolling.has(engine)))
        await waitUntil(() => clients.every(isSettled), 'all clients to connect', timeoutMs)
        // A reload disconnects every client, but nothing else may.
        if (reloads > 0) errors.length = 0
        const pids = await exchangeMessages(clients).catch(({ message }) => {
          throw new Error(`after ${reloads} reloads: ${message} (${[...new Set(errors)]})`)
        })
        shares.push(checkShares(pids))
        check(errors.length === 0, `${errors.length} session errors, such as ${errors[0]}`)
        if (reloads === reloadCount) break
        const oldIds = clients.map(({ id }) => id)
        const chat = setInterval(() => {
          for (const client of clients.slice(0, chattyCount))
            if (client.connected) client.emit('echo', 0, () => {})
        }, 50)
        seconds.push(await reload().finally(() => clearInterval(chat)))
        const areAllNew = () => clients.every(({ id }, index) => id !== oldIds[index])
        await waitUntil(areAllNew, 'all clients to notice the reload', timeoutMs)
        await Promise.all(clients.map(waitForEcho))
      }
      closeClients()
      return `${clientCount} clients, ${reloadCount} reloads of at most ${Math.max(...seconds).toFixed(1)} s, largest share ${Math.max(...shares).toFixed(2)}, ${keptPolling.size} upgrades cut off`
    }).finally(closeClients)
  }
}

/**
 * A client whose upgrade is cut off at its last step has paused its polling. It looks connected
 * until its ping timeout, and reconnects only then.
 */
async function waitForEcho(client: Socket): Promise<void> {
  const echo = () => client.timeout(timeoutMs).emitWithAck('echo', 0)
  await echo().catch(echo)
}

/** Sends echoes and one broadcast. Returns the pid of each client's kid. */
async function exchangeMessages(clients: readonly Socket[]): Promise<number[]> {
  const pids = await mapConcurrently(clients.length, concurrency, async (index) => {
    const client = clients[index] as Socket
    const first = await client.timeout(timeoutMs).emitWithAck('echo', index)
    const second = await client.timeout(timeoutMs).emitWithAck('echo', index)
    check(first.text === index && second.pid === first.pid, 'a client got a wrong echo')
    return first.pid
  })
  let receivedCount = 0
  for (const client of clients) client.once('shouted', () => receivedCount++)
  clients[0]?.emit('shout', 'hello')
  await waitUntil(() => receivedCount === clients.length, 'the broadcast', timeoutMs)
  return pids
}

/** Chromium keeps at most 6 connections to a host, so each page gets a context of its own. */
const pageCount = 6

export function browserClients(isProxied: boolean): Scenario {
  return async (folder) => {
    // A variable, so that tsc does not load the package's types, which need those of the DOM.
    const playwrightPackage = 'playwright-core' as string
    const { chromium } = await import(playwrightPackage)
    const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' })
    const browser = await chromium.launch({
      executablePath: executablePath.trim(),
      // Chromium's sandbox does not work as root.
      args: process.geteuid?.() === 0 ? ['--no-sandbox'] : [],
      timeout: timeoutMs,
    })
    const options = { app: ['socket-io.mjs'], isProxied }
    return withRig(folder, options, async ({ url, reload }) => {
      const pages = await mapConcurrently(pageCount, 1, async (index) => {
        const transports = index % 2 === 0 ? ['polling'] : ['polling', 'websocket']
        const page = await (await browser.newContext()).newPage()
        page.setDefaultTimeout(timeoutMs)
        await page.goto(url)
        await page.evaluate(`
          window.errors = []
          window.last = '${transports.at(-1)}'
          window.socket = io({ transports: ${JSON.stringify(transports)} })
          void socket.on('connect_error', (error) => errors.push(error.message))
            .on('disconnect', (reason) => errors.push(reason))`)
        return page
      })
      for (let reloads = 0; reloads <= reloadCount; reloads++) {
        if (reloads > 0) await reload()
        for (const page of pages) {
          await page.waitForFunction(
            'socket.connected && socket.id !== window.oldId && socket.io.engine.transport.name === last',
          )
          const errors = await page.evaluate(`(async () => {
            if (window.oldId) errors.length = 0
            window.oldId = socket.id
            for (let i = 0; i < 20; i++) await socket.timeout(${timeoutMs}).emitWithAck('echo', i)
            return errors
          })()`)
          check(errors.length === 0, `a page had session errors: ${errors}`)
        }
      }
      return `${pageCount} pages, ${reloadCount} reloads`
    }).finally(() => browser.close())
  }
}
