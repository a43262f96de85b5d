/**
 * Tests one program: starts it under preforkd, reloads it under load, stops it, and checks that
 * nothing is left behind.
 */

import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { Ledger } from '../../support/clients/ledger.js'
import { type Endpoint, resolveEndpoint } from '../../support/clients/tcp.js'
import { freePorts } from '../../support/harness/addresses.js'
import { stopAndCheck } from '../../support/harness/final-checks.js'
import { isAlive, letTimePass, waitUntil } from '../../support/harness/processes.js'
import { cliPath, type ReadyLogLine, TestProcess } from '../../support/harness/test-process.js'
import { createClient, type Protocol } from './clients.js'
import type { Program } from './programs.js'

/**
 * The number of clients per port and protocol. For HTTP/1, half use keep-alive and half send POSTs.
 */
const clientsPerTarget = 4
/**
 * Keep-alive clients pause for up to this many milliseconds after each answer, so that
 * some are idle at any time. With an app that forks, all clients do.
 */
const maxPauseMs = 50
/** The number of responses to wait for before each reload, and after the last. */
const responsesPerStep = 20
/** Generous, because some programs take seconds to start. */
const stepTimeoutMs = 60_000
/** The clients give up after more losses than this. */
const maxLosses = 5

/** On a busy machine, a large program takes long enough for this warning. */
const slowStart =
  /^(kid \d+|upgrade: the new parent) is not up yet, because (its app has not called listen\(\): |the workers|it waits for the app)/

/** The result of testing one program. */
export interface ProgramResult {
  /** How many requests or connections the clients began. */
  readonly sent: number
  /** The latency in milliseconds of each request or connection that was served. */
  readonly latenciesMs: readonly number[]
  /** A description of each problem. */
  readonly problems: readonly string[]
}

/** A server whose signals go to its current parent, also after an upgrade. */
class Server extends TestProcess {
  #newParentPid: number | undefined

  override signal(name: NodeJS.Signals): void {
    if (this.#newParentPid === undefined) super.signal(name)
    else if (isAlive(this.#newParentPid)) process.kill(this.#newParentPid, name)
  }

  /** `count` is the number of this reload, from 1. @throws Error if it fails */
  async reload(count: number): Promise<void> {
    this.signal('SIGHUP')
    const { msg } = await this.logged(/^(reloaded: generation|reload failed)/, count)
    if (msg.startsWith('reload failed')) throw new Error(msg)
  }

  /** Settles when the old parent has exited. @throws Error if the upgrade fails */
  async upgrade(): Promise<void> {
    this.signal('SIGUSR2')
    const { msg, pid } = (await this.logged(/^(ready: |upgrade failed)/, 2)) as ReadyLogLine
    if (msg.startsWith('upgrade failed')) throw new Error(msg)
    this.#newParentPid = pid
    await waitUntil(() => this.exit !== undefined, 'the old parent to exit', stepTimeoutMs)
    if (this.exit !== 0) throw new Error(`the old parent ended with ${this.exit}`)
    // That was not the end of the server.
    this.exit = undefined
  }
}

export async function testProgram(
  program: Program,
  folder: string,
  reloads: number,
): Promise<ProgramResult> {
  try {
    program.prepare?.(folder)
  } catch (error) {
    return {
      sent: 0,
      latenciesMs: [],
      problems: [`it cannot be prepared: ${(error as Error).message}`],
    }
  }
  const port = await freePorts(program.ports)
  const args = program.args.map((arg) => arg.replace('PORT', `${port}`))
  // Silence deprecation warnings, which Node.js would print for every process. Vite exits on stdin
  // EOF unless CI is set. The serve package checks a registry for updates and warns if that fails.
  const quietEnv = {
    NODE_ENV: 'production',
    NODE_NO_WARNINGS: '1',
    CI: 'true',
    NO_UPDATE_CHECK: '1',
  }
  // A program that forks decides the number of its workers. With `auto`, its releases overlap.
  const size = ['--kids', program.forks ? 'auto' : '2']
  const flags = ['--no-config', ...size, '--ready-timeout', '60s', ...(program.flags ?? [])]
  const env = { ...process.env, ...quietEnv, ...program.env, PORT: `${port}` }
  const argv = [process.execPath, cliPath, ...flags, program.file, ...args]
  const server = new Server(argv, { cwd: folder, env, timeoutMs: stepTimeoutMs })
  const ledger = new Ledger<Protocol>()
  const problems: string[] = []
  try {
    if (program.warning !== undefined) await server.logged(program.warning)
    else await reloadUnderLoad(program, folder, reloads, server, ledger)
  } catch (error) {
    problems.push((error as Error).message)
  }
  for (const { data, took = 0, how } of ledger.unexplained)
    problems.push(`a client of ${data} was lost after ${Math.round(took)} ms: ${how}`)
  // A server that is expected not to come up may log any warnings.
  const expected = program.warning === undefined ? [slowStart, ...(program.expected ?? [])] : [/^/]
  problems.push(...(await stopAndCheck(server, expected)))
  return { sent: ledger.sent, latenciesMs: ledger.waits, problems }
}

/** Serves clients while the server is reloaded, and upgraded if the program asks for that. */
async function reloadUnderLoad(
  {
    protocol,
    extraProtocols = [],
    ports = 1,
    posts = false,
    forks = false,
    upgrades = forks,
    prints,
  }: Program,
  folder: string,
  reloads: number,
  server: Server,
  ledger: Ledger<Protocol>,
): Promise<void> {
  await server.ready()
  const addresses = programAddresses(server.address(), folder, ports)
  // The program may open its additional ports later.
  for (const address of addresses) await server.waitUntilListening(address)
  const requireInFolder = createRequire(join(folder, 'package.json'))
  let isOver = false
  const runClientLoop = async (clientProtocol: Protocol, address: Endpoint, i: number) => {
    const keepAlive = i % 2 === 0
    const client = createClient(clientProtocol, address, requireInFolder, {
      keepAlive,
      posts: posts && i % 4 > 1,
    })
    while (!isOver) {
      const entry = ledger.send(clientProtocol)
      try {
        await client.ask()
        entry.end('answered')
      } catch (error) {
        entry.end('lost', (error as Error).message)
        if (ledger.unexplained.length > maxLosses) isOver = true
      }
      if (keepAlive || forks) await letTimePass(Math.random() * maxPauseMs)
    }
    client.end()
  }
  const all = addresses.flatMap((address) =>
    [protocol, ...extraProtocols].flatMap((clientProtocol) =>
      Array.from({ length: clientsPerTarget }, (_, i) => runClientLoop(clientProtocol, address, i)),
    ),
  )
  const waitForMoreResponses = () => {
    const goal = ledger.sums.answered + responsesPerStep
    return waitUntil(() => isOver || ledger.sums.answered >= goal, 'more answers', stepTimeoutMs)
  }
  let generations = 0
  const checkNewGeneration = async () => {
    generations++
    await waitForMoreResponses()
    if (prints === undefined) return
    const { pattern, perClient } = prints
    const goal = generations * (perClient ? clientsPerTarget : 1)
    const countPrinted = () => new Set(`${server.stdout}${server.stderr}`.match(pattern)).size
    await waitUntil(
      () => countPrinted() >= goal,
      `generation ${generations} to print ${pattern}`,
      stepTimeoutMs,
    )
  }
  try {
    await checkNewGeneration()
    for (let count = 1; count <= reloads; count++) {
      await server.reload(count)
      await checkNewGeneration()
    }
    if (upgrades) {
      await server.upgrade()
      await checkNewGeneration()
    }
  } finally {
    isOver = true
    await Promise.all(all)
  }
}

/** The program's first address, followed by its consecutive additional ports. */
function programAddresses(first: Endpoint, folder: string, ports: number): Endpoint[] {
  if (first.kind === 'unix') return [{ ...first, path: resolve(folder, first.path) }]
  return Array.from({ length: ports }, (_, i) => resolveEndpoint(first.port + i))
}
