/**
 * Tests one program: starts it under preforkd, reloads it under load, stops it, and checks that
 * nothing is left behind.
 */

import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { Ledger } from '../clients/ledger.js'
import type { Place } from '../clients/tcp.js'
import { placeOf } from '../clients/tcp.js'
import { wrongWithStop } from '../harness/at-the-end.js'
import { freePorts } from '../harness/places.js'
import { isAlive, pass, until } from '../harness/processes.js'
import { command, type Ready, Started } from '../harness/started.js'
import { clientOf, type Protocol } from './clients.js'
import type { Program } from './programs.js'

/**
 * The number of clients per port and protocol. For HTTP/1, half use keep-alive and half send POSTs.
 */
const clients = 4
/**
 * Those that keep their connection rest for up to so many milliseconds after each answer, so that
 * some are idle at any time. With a program that forks, all clients do.
 */
const longestRest = 50
/** The number of responses to wait for before each reload, and after the last. */
const answersBetween = 20
/** Generous, because some programs take seconds to start. */
const patience = 60_000
/** The clients give up after more losses than this. */
const mostLosses = 5

/** On a busy machine, a large program takes long enough for this warning. */
const slowStart =
  /^kid \d+ is not up yet, because (its program has not called listen\(\)$|the workers)/

/** The result of testing one program. */
export interface Tried {
  /** How many requests or connections the clients began. */
  readonly sent: number
  /** The latency in milliseconds of each request or connection that was served. */
  readonly waits: readonly number[]
  /** A description of each problem. */
  readonly wrong: readonly string[]
}

/** A server whose signals go to its current parent, also after an upgrade. */
class Server extends Started {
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
    const { msg, pid } = (await this.logged(/^(ready: |upgrade failed)/, 2)) as Ready
    if (msg.startsWith('upgrade failed')) throw new Error(msg)
    this.#newParentPid = pid
    await until(() => this.exit !== undefined, 'the old parent to exit', patience)
    if (this.exit !== 0) throw new Error(`the old parent ended with ${this.exit}`)
    // That was not the end of the server.
    this.exit = undefined
  }
}

export async function tryProgram(
  program: Program,
  folder: string,
  reloads: number,
): Promise<Tried> {
  try {
    program.prepare?.(folder)
  } catch (error) {
    return { sent: 0, waits: [], wrong: [`it cannot be prepared: ${(error as Error).message}`] }
  }
  const port = await freePorts(program.ports)
  const args = program.args.map((arg) => arg.replace('PORT', `${port}`))
  // Silence deprecation warnings, which Node.js would print for every process. Vite exits on stdin
  // EOF unless CI is set. The serve package checks a registry for updates and warns if that fails.
  const quiet = {
    ...{ NODE_ENV: 'production', NODE_NO_WARNINGS: '1', CI: 'true' },
    NO_UPDATE_CHECK: '1',
  }
  // A program that forks decides the number of its workers.
  const size = program.forks ? [] : ['--kids', '2']
  const flags = ['--no-config', ...size, '--ready-timeout', '60s', ...(program.flags ?? [])]
  const env = { ...process.env, ...quiet, ...program.env, PORT: `${port}` }
  const words = [process.execPath, command, ...flags, program.file, ...args]
  const server = new Server(words, { cwd: folder, env, patience })
  const ledger = new Ledger<Protocol>()
  const wrong: string[] = []
  try {
    if (program.warning !== undefined) await server.logged(program.warning)
    else await serve(program, folder, reloads, server, ledger)
  } catch (error) {
    wrong.push((error as Error).message)
  }
  for (const { told, took = 0, how } of ledger.unexplained)
    wrong.push(`a client of ${told} was lost after ${Math.round(took)} ms: ${how}`)
  // A server that is expected not to come up may log any warnings.
  const expected = program.warning === undefined ? [slowStart, ...(program.expected ?? [])] : [/^/]
  wrong.push(...(await wrongWithStop(server, expected)))
  return { sent: ledger.sent, waits: ledger.waits, wrong }
}

/** Serves clients while the server is reloaded, and upgraded if the program forks. */
async function serve(
  { protocol, alsoSpeaks = [], ports = 1, posts = false, forks = false, prints }: Program,
  folder: string,
  reloads: number,
  server: Server,
  ledger: Ledger<Protocol>,
): Promise<void> {
  await server.ready()
  const places = placesOf(server.address(), folder, ports)
  // The program may open its additional ports later.
  for (const place of places) await server.listens(place)
  const load = createRequire(join(folder, 'package.json'))
  let isOver = false
  const askOn = async (speaks: Protocol, place: Place, i: number) => {
    const keeps = i % 2 === 0
    const client = clientOf(speaks, place, load, { keeps, posts: posts && i % 4 > 1 })
    while (!isOver) {
      const entry = ledger.send(speaks)
      try {
        await client.ask()
        entry.end('answered')
      } catch (error) {
        entry.end('lost', (error as Error).message)
        if (ledger.unexplained.length > mostLosses) isOver = true
      }
      if (keeps || forks) await pass(Math.random() * longestRest)
    }
    client.end()
  }
  const all = places.flatMap((place) =>
    [protocol, ...alsoSpeaks].flatMap((speaks) =>
      Array.from({ length: clients }, (_, i) => askOn(speaks, place, i)),
    ),
  )
  const moreAnswers = () => {
    const goal = ledger.sums.answered + answersBetween
    return until(() => isOver || ledger.sums.answered >= goal, 'more answers', patience)
  }
  let generations = 0
  const checkNewGeneration = async () => {
    generations++
    await moreAnswers()
    if (prints === undefined) return
    const { pattern, perClient } = prints
    const goal = generations * (perClient ? clients : 1)
    const printed = () => new Set(`${server.stdout}${server.stderr}`.match(pattern)).size
    await until(() => printed() >= goal, `generation ${generations} to print ${pattern}`, patience)
  }
  try {
    await checkNewGeneration()
    for (let count = 1; count <= reloads; count++) {
      await server.reload(count)
      await checkNewGeneration()
    }
    if (forks) {
      await server.upgrade()
      await checkNewGeneration()
    }
  } finally {
    isOver = true
    await Promise.all(all)
  }
}

/** The program's first address, followed by its consecutive additional ports. */
function placesOf(first: Place, folder: string, ports: number): Place[] {
  if (first.kind === 'unix') return [{ ...first, path: resolve(folder, first.path) }]
  return Array.from({ length: ports }, (_, i) => placeOf(first.port + i))
}
