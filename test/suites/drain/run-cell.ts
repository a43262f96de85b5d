/** Runs cells of the drain contract, each with a server and a client of its own. */

import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { WebSocket } from 'ws'
import { isAlive, letTimePass, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { fixture, TestProcess } from '../../support/harness/test-process.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'
import { type Cause, type Cell, isHandler, type Result } from './contract.js'

export interface Observation {
  readonly result: Result
  /** From the start of the drain to the kid's exit. */
  readonly waitSeconds: number
  readonly warnings: string[]
  /** The kid was killed, or its shutdown code did not finish. */
  readonly isUnclean: boolean
}

/** The command that runs the app: preforkd with its flags, or nothing for plain `node`. */
export type Command = readonly string[]

/** Cells mostly wait, so many can run at once. They start one by one, which spreads the CPU load. */
const maxRunningCells = 40
const maxConnections = 4
/** How long a client stays in a pool that wants to shrink after 2 s. */
const shrinkWatchMs = 12_000
/** A supervisor of plain `node` kills it after this long. */
const nodeKillMs = 30_000

/** Of each chunk or message, whose end shows whether it is complete. */
const maxKeptBytes = 65_536

const flagsByCause: Record<Cause, string> = {
  shrink: '--start-kids 1 --min-spare 0 --idle-timeout 2s',
  recycle: `--kids 1 --max-connections ${maxConnections} --max-connections-jitter 0%`,
  reload: '--kids 1',
  'single reload': '--single',
  stop: '--kids 1',
}

const isRawRow = (row: string) => /connection|slow result/.test(row)
const requestFor = (path: string, headers = 'Connection: close') =>
  `GET ${path} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n\r\n`

/** Returns one promise for each cell. A failure is its value, because it is awaited only later. */
export function runCells(
  cells: readonly Cell[],
  commandFor: (cell: Cell) => Command,
): Promise<Observation | Error>[] {
  const running = new Set<Promise<unknown>>()
  let previousStart = Promise.resolve()
  return cells.map(async (cell) => {
    const turn = previousStart
    let onStarted = () => {}
    previousStart = new Promise((resolve) => (onStarted = resolve))
    await turn
    while (running.size >= maxRunningCells) await Promise.race(running)
    const observation: Promise<Observation | Error> = runCell(cell, commandFor(cell), onStarted)
      .catch((error: Error) => error)
      .finally(() => {
        running.delete(observation)
        onStarted()
      })
    running.add(observation)
    return observation
  })
}

async function runCell(cell: Cell, command: Command, onStarted: () => void): Promise<Observation> {
  const { row, serves, cause } = cell
  const isNode = command.length === 0
  const upstream = row === 'token stream' ? await startUpstream() : undefined
  const server = startServer(cell, command, upstream)
  const printed = (pattern: string) => new RegExp(pattern).exec(server.stdout + server.stderr)
  let client: Socket | undefined
  let killTimer: NodeJS.Timeout | undefined
  try {
    await (isNode ? server.waitForOutput('port ') : server.ready())
    const address = isNode
      ? { host: '127.0.0.1', port: Number(printed('port (\\d+)')?.[1]) }
      : server.address()
    const open = () => connect(address).on('error', () => {})
    let received = ''
    const onData = (data: Buffer) => (received += data.subarray(-maxKeptBytes))
    client = open()
    const webSocket = row === 'large message' ? openPausedWebSocket(client, onData) : undefined
    if (webSocket === undefined) actAsClient(row, client.on('data', onData))
    await server.waitForOutput('holding ')
    const kid = Number(printed('holding (\\d+)')?.[1])
    onStarted()

    let wasLeftOpen = false
    let hasStayed = false
    if (cause === 'shrink') {
      webSocket?.resume()
      await letTimePass(shrinkWatchMs)
      wasLeftOpen = !client.destroyed
      client.destroy()
      hasStayed = cell.result === 'stays' && !(await hasHolderLeft(server))
      if (hasStayed) server.signal('SIGTERM')
    } else if (cause === 'recycle') {
      // All at once, because a late one would go to the successor, which has less load.
      const closes = Array.from({ length: maxConnections - 1 }, () => {
        const probe = open().resume()
        probe.write(requestFor('/probe'))
        return once(probe, 'close')
      })
      await withTimeout(Promise.all(closes), 'the probes to end')
    } else server.signal(cause === 'stop' ? 'SIGTERM' : 'SIGHUP')
    if (cause === 'recycle' || cause === 'reload') await server.logged(/^kid \d+ leaves/)
    const startedAt = performance.now()
    if (webSocket) void letTimePass(2_000).then(() => webSocket.resume())
    if (isNode) killTimer = setTimeout(() => server.killAll(), nodeKillMs)
    await waitUntil(() => !isAlive(kid), 'the kid to exit', 60_000)
    const waitSeconds = (performance.now() - startedAt) / 1_000

    if (cause.endsWith('reload')) await server.logged(/^reloaded/)
    if (cause !== 'stop' && !hasStayed) server.signal('SIGTERM')
    // A child process of the app may keep the output open.
    await withTimeout(server.ended, 'the server to stop')
    if (webSocket) await readToEnd(webSocket)
    const isDone = received.includes('done') || printed(`done ${kid}\\b`) !== null
    const isEndless = cell.result !== 'done' && cell.result !== 'cut'
    const endlessResult = hasStayed ? 'stays' : wasLeftOpen ? 'open' : 'ends'
    const isSaved = serves.startsWith('no ') || printed(`saved ${kid}\\b`) !== null
    return {
      result: isDone ? 'done' : isEndless ? endlessResult : 'cut',
      waitSeconds,
      warnings: unexpectedWarnings(server.log).map(({ msg }) => msg),
      isUnclean: !isSaved || server.lines(/^killed kid/).length > 0,
    }
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${server.outputTail}`)
  } finally {
    clearTimeout(killTimer)
    client?.destroy()
    server.killAll()
    upstream?.close().closeAllConnections()
  }
}

/** The pool may have started and retired another kid meanwhile. */
async function hasHolderLeft(server: TestProcess): Promise<boolean> {
  const { kid } = await server.logged(/^holding /)
  return server.lines(new RegExp(`^kid ${kid} leaves`)).length > 0
}

/** Sends a token every second, and the last one after 9 s. */
async function startUpstream(): Promise<Server> {
  const upstream = createServer((_, response) => {
    let tokensLeft = 9
    const interval = setInterval(() => {
      if (--tokensLeft > 0) response.write('data: token\n\n')
      else if (tokensLeft === 0) response.end('data: done\n\n')
    }, 1_000)
    response.on('close', () => clearInterval(interval))
  })
  await once(upstream.listen(0, '127.0.0.1'), 'listening')
  return upstream
}

function startServer(
  { row, serves, cause }: Cell,
  command: Command,
  upstream?: Server,
): TestProcess {
  const flags = command.length === 0 ? [] : flagsByCause[cause].split(' ')
  if (command.length > 0 && row === 'awaited debounce') flags.push('--wait-for-work', '25s')
  const isBare = serves === 'no teardown'
  const protocol = isBare || isRawRow(row) ? 'tcp' : 'http'
  const handlerFlags = `--listen 127.0.0.1:0 --slots 8 --protocol ${protocol} --handler`
  const target = isHandler(serves)
    ? [...handlerFlags.split(' '), fixture(isBare ? 'drain/tcp-handler.js' : 'drain/handler.js')]
    : [fixture('drain/app.js')]
  const env = {
    ROW: row,
    LISTENER: serves === 'listener' ? '1' : '',
    UPSTREAM: upstream ? `http://127.0.0.1:${(upstream.address() as AddressInfo).port}` : '',
  }
  return new TestProcess([process.execPath, ...command, ...flags, ...target], { env })
}

function openPausedWebSocket(socket: Socket, onMessage: (data: Buffer) => void): WebSocket {
  const webSocket = new WebSocket('ws://localhost', { createConnection: () => socket })
  const interval = setInterval(
    () => webSocket.readyState === WebSocket.OPEN && webSocket.send('heartbeat'),
    20,
  )
  return webSocket
    .on('open', () => webSocket.pause())
    .on('message', onMessage)
    .on('error', () => {})
    .on('close', () => clearInterval(interval))
}

async function readToEnd(webSocket: WebSocket): Promise<void> {
  webSocket.resume()
  await waitUntil(() => webSocket.readyState === WebSocket.CLOSED, 'the WebSocket to close')
}

/** No client hangs up by itself. */
function actAsClient(row: string, socket: Socket): void {
  if (isRawRow(row)) socket.write('hello\n')
  else if (row !== 'WebSocket') socket.write(requestFor('/'))
  else socket.write(requestFor('/', 'Connection: Upgrade\r\nUpgrade: websocket'))
  let linesLeft = { 'one-way connection': 9, 'chatty connection': 600 }[row] ?? 0
  const interval = setInterval(() => {
    if (linesLeft-- > 0) socket.write(linesLeft === 0 ? 'last\n' : 'line\n')
  }, 1_000)
  socket.on('close', () => clearInterval(interval))
}
