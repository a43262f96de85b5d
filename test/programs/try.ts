/** Tries one program: starts it by preforkd, serves clients, reloads meanwhile, stops it, and looks whether anything is left. */

import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { connect } from 'node:net'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePort } from '../compare/servers.js'
import { complaints } from '../harness/complaints.js'
import { pass, withEnvironment, within } from '../harness/processes.js'
import { clientOf, type Place, type Protocol } from './clients.js'
import type { Program } from './programs.js'

const command = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
/** At each port, and for each protocol: half of them keep their connection and half of them post, if they speak HTTP/1. */
const clients = 4
/** Those that keep their connection rest for up to so many milliseconds after each answer, so that some are idle at any time. */
const longestRest = 50
/** How many answers there must be before each reload and after the last. */
const answersBetween = 20
/** How long, in milliseconds, a step may take: some programs take seconds to start. */
const patience = 60_000

interface Line {
  readonly level: number
  readonly msg: string
  readonly addresses?: readonly string[]
}

/** What the server says. */
class Heard {
  readonly lines: Line[] = []
  readonly #waiting = new Set<() => void>()
  #hasEnded = false

  constructor(server: ChildProcess) {
    const { stdout, stderr } = server
    server.once('close', () => {
      this.#hasEnded = true
      for (const look of this.#waiting) look()
    })
    for (const stream of [stdout, stderr]) {
      if (stream === null) continue
      createInterface(stream).on('line', (line) => {
        this.lines.push(line.startsWith('{') ? JSON.parse(line) : { level: 30, msg: line })
        for (const look of this.#waiting) look()
      })
    }
  }

  /** Settles with the line that matches, also if it came before. */
  async line(pattern: RegExp): Promise<Line> {
    const found = () => this.lines.find(({ msg }) => pattern.test(msg))
    const heard = new Promise<void>((resolve) => {
      const look = () => {
        if (found() !== undefined || this.#hasEnded) resolve()
      }
      this.#waiting.add(look)
      look()
    })
    await within(heard, `${pattern}`, patience).catch(() => {})
    const line = found()
    if (line !== undefined) return line
    throw new Error(
      `it never said ${pattern}, but: ${this.lines.map(({ msg }) => msg).join(' | ')}`,
    )
  }
}

/** What came of a program. */
export interface Tried {
  /** How long, in milliseconds, each request or connection took that was served. */
  readonly waits: readonly number[]
  /** What was wrong, a sentence each. */
  readonly wrong: readonly string[]
}

export async function tryProgram(
  program: Program,
  folder: string,
  reloads: number,
): Promise<Tried> {
  try {
    program.prepare?.(folder)
  } catch (error) {
    return { waits: [], wrong: [`it cannot be prepared: ${(error as Error).message}`] }
  }
  const port = await freePort()
  const mark = `PREFORKD_TRIES=${randomUUID()}`
  const args = program.args.map((arg) => arg.replace('PORT', `${port}`))
  const [name = '', value] = mark.split('=')
  // Some packages use what is deprecated, and Node.js would say so for each process. Vite ends with its input, unless CI is set.
  // The package serve asks a registry for updates, and warns if it gets no answer.
  const quiet = {
    ...{ NODE_ENV: 'production', NODE_NO_WARNINGS: '1', CI: 'true' },
    NO_UPDATE_CHECK: '1',
  }
  const flags = ['--no-config', '--kids', '2', '--ready-timeout', '60s']
  const server = spawn(process.execPath, [command, ...flags, program.file, ...args], {
    cwd: folder,
    env: { ...process.env, ...quiet, PORT: `${port}`, [name]: value },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const ended = once(server, 'close')
  const heard = new Heard(server)
  const wrong: string[] = []
  const waits: number[] = []
  try {
    if (program.warning !== undefined) await heard.line(program.warning)
    else await serve(program, folder, reloads, server, heard, waits, wrong)
  } catch (error) {
    wrong.push((error as Error).message)
  }
  server.kill()
  const [code] = await within(ended, 'the server to end', patience).catch(() => ['none'])
  if (code !== 0) wrong.push(`it ended with exit code ${code}`)
  if (program.warning === undefined) {
    for (const { msg } of complaints(heard.lines)) wrong.push(`it said: ${msg}`)
  }
  const left = withEnvironment(mark)
  if (left.length > 0) wrong.push(`${left.length} processes are left`)
  for (const pid of left) process.kill(pid, 'SIGKILL')
  return { waits, wrong }
}

/** Serves clients while the server is reloaded; adds to `waits` and `wrong`. */
async function serve(
  { protocol, alsoSpeaks = [], ports = 1, posts = false }: Program,
  folder: string,
  reloads: number,
  server: ChildProcess,
  heard: Heard,
  waits: number[],
  wrong: string[],
): Promise<void> {
  const { addresses = [] } = await heard.line(/^ready: /)
  const places = placesOf(addresses[0] ?? '', folder, ports)
  // The program may listen at the further ones only later.
  for (const place of places) await listens(place)
  const load = createRequire(join(folder, 'package.json'))
  let isOver = false
  const ears = new Set<() => void>()
  const askOn = async (speaks: Protocol, place: Place, i: number) => {
    const keeps = i % 2 === 0
    const client = clientOf(speaks, place, load, { keeps, posts: posts && i % 4 > 1 })
    while (!isOver) {
      const begun = performance.now()
      try {
        await client.ask()
        waits.push(performance.now() - begun)
      } catch (error) {
        const after = `${Math.round(performance.now() - begun)} ms`
        wrong.push(`a client of ${speaks} was lost after ${after}: ${(error as Error).message}`)
        if (wrong.length > 5) isOver = true
      }
      for (const ear of ears) ear()
      if (keeps) await pass(Math.random() * longestRest)
    }
    client.end()
  }
  const all = places.flatMap((place) =>
    [protocol, ...alsoSpeaks].flatMap((speaks) =>
      Array.from({ length: clients }, (_, i) => askOn(speaks, place, i)),
    ),
  )
  const more = (count: number) => {
    const until = waits.length + count
    return new Promise<void>((resolve) => {
      const look = () => {
        if (waits.length < until && !isOver) return
        ears.delete(look)
        resolve()
      }
      ears.add(look)
      // The clients may have given up already.
      look()
    })
  }
  try {
    for (let i = 0; i < reloads; i++) {
      await more(answersBetween)
      server.kill('SIGHUP')
      await heard.line(new RegExp(`^reloaded: generation ${i + 2}`))
    }
    await more(answersBetween)
  } finally {
    isOver = true
    await Promise.all(all)
  }
}

/** An address as preforkd names it, and the ports behind it. */
function placesOf(address: string, folder: string, ports: number): Place[] {
  const path = /^unix:(.*)/.exec(address)?.[1]
  if (path !== undefined) return [{ socketPath: resolve(folder, path) }]
  const port = Number(address.replace(/^.*:/, ''))
  return Array.from({ length: ports }, (_, i) => ({ host: '127.0.0.1', port: port + i }))
}

async function listens(place: Place): Promise<void> {
  const connects = async () => {
    const socket = connect('port' in place ? place : { path: place.socketPath })
    try {
      await once(socket, 'connect')
      return true
    } catch {
      return false
    } finally {
      socket.destroy()
    }
  }
  const deadline = performance.now() + patience
  while (!(await connects())) {
    if (performance.now() > deadline) throw new Error(`nobody listens at ${JSON.stringify(place)}`)
    await pass(20)
  }
}
