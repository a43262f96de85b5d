/** Tries one program: starts it by preforkd, serves clients, reloads meanwhile, stops it, and looks whether anything is left. */

import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { Ledger } from '../clients/ledger.js'
import type { Place } from '../clients/tcp.js'
import { placeOf } from '../clients/tcp.js'
import { wrongWithStop } from '../harness/at-the-end.js'
import { freePort } from '../harness/places.js'
import { pass, until } from '../harness/processes.js'
import { command, Started } from '../harness/started.js'
import { clientOf, type Protocol } from './clients.js'
import type { Program } from './programs.js'

/** At each port, and for each protocol: half of them keep their connection and half of them post, if they speak HTTP/1. */
const clients = 4
/** Those that keep their connection rest for up to so many milliseconds after each answer, so that some are idle at any time. */
const longestRest = 50
/** How many answers there must be before each reload and after the last. */
const answersBetween = 20
/** How long, in milliseconds, a step may take: some programs take seconds to start. */
const patience = 60_000
/** After more losses than these the clients give up. */
const mostLosses = 5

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
  const args = program.args.map((arg) => arg.replace('PORT', `${port}`))
  // Some packages use what is deprecated, and Node.js would say so for each process. Vite ends with its input, unless CI is set.
  // The package serve asks a registry for updates, and warns if it gets no answer.
  const quiet = {
    ...{ NODE_ENV: 'production', NODE_NO_WARNINGS: '1', CI: 'true' },
    NO_UPDATE_CHECK: '1',
  }
  const flags = ['--no-config', '--kids', '2', '--ready-timeout', '60s']
  const env = { ...process.env, ...quiet, ...program.env, PORT: `${port}` }
  const words = [process.execPath, command, ...flags, program.file, ...args]
  const server = new Started(words, { cwd: folder, env, patience })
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
  // A server that cannot come up may complain as it likes.
  wrong.push(...(await wrongWithStop(server, program.warning === undefined ? [] : [/^/])))
  return { waits: ledger.waits, wrong }
}

/** Serves clients while the server is reloaded. */
async function serve(
  { protocol, alsoSpeaks = [], ports = 1, posts = false }: Program,
  folder: string,
  reloads: number,
  server: Started,
  ledger: Ledger<Protocol>,
): Promise<void> {
  await server.ready()
  const places = placesOf(server.address(), folder, ports)
  // The program may listen at the further ones only later.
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
      if (keeps) await pass(Math.random() * longestRest)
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
  try {
    for (let i = 0; i < reloads; i++) {
      await moreAnswers()
      server.signal('SIGHUP')
      await server.logged(new RegExp(`^reloaded: generation ${i + 2}`))
    }
    await moreAnswers()
  } finally {
    isOver = true
    await Promise.all(all)
  }
}

/** The first address of a program, and the ports behind it. */
function placesOf(first: Place, folder: string, ports: number): Place[] {
  if (first.kind === 'unix') return [{ ...first, path: resolve(folder, first.path) }]
  return Array.from({ length: ports }, (_, i) => placeOf(first.port + i))
}
