/** What must hold at the end of any server. Whatever does not becomes a sentence. */

import type { ServerStatus, StatusCounters } from 'preforkd'
import { complaints } from './complaints.js'
import { until, zombies } from './processes.js'
import type { Started } from './started.js'

/** What must be so, and what to say if it is not. */
export type Rule = readonly [isSo: boolean, sentence: string]

/** The sentences of the rules that are broken. */
export function broken(rules: readonly Rule[]): string[] {
  return rules.filter(([isSo]) => !isSo).map(([, sentence]) => sentence)
}

/** What `look` still finds when the time is up: much ends a moment after what it belonged to. */
export async function lasting<T>(look: () => T[] | Promise<T[]>, limit?: number): Promise<T[]> {
  let found: T[] | undefined
  const isNothing = async () => {
    // So that a look that throws is not taken for the end of the time.
    found = undefined
    found = await look()
    return found.length === 0
  }
  await until(isNothing, 'nothing to be found', limit).catch((error) => {
    if (found === undefined) throw error
  })
  return found ?? []
}

/** Whether nothing is held or ordered. A client sees the end of its connection before the parent does. */
export function isAtRest({ counters, states }: ServerStatus): boolean {
  return counters.held + states.ordered + states.late === 0
}

/** Of a server that serves nobody any more. */
export function wrongWithCounters(counters: StatusCounters): string[] {
  const { accepted, done, cut, skipped, held, lost } = counters
  const numbers = JSON.stringify(counters)
  return broken([
    [accepted === done + cut + skipped + held + lost, `counters do not add up: ${numbers}`],
    [held === 0, `connections are held: ${numbers}`],
  ])
}

/** Of a server that has stopped. */
export function wrongWithLastStatus({ counters, kids, states }: ServerStatus): string[] {
  const { spawns, deaths } = counters
  const rules: Rule[] = [
    [deaths === spawns, `of ${spawns} kids ${deaths} were reaped`],
    [kids.length === 0, `the scoreboard is not empty: ${JSON.stringify(kids)}`],
    [!Object.values(states).some(Boolean), `kids are left: ${JSON.stringify(states)}`],
  ]
  return [...wrongWithCounters(counters), ...broken(rules)]
}

/** Dead processes that their parent does not reap; of these, if it has others that are not its kids. */
export function unreaped(parent: number, among?: readonly number[], limit?: number) {
  return lasting(() => zombies(parent, among), limit)
}

/** Processes that outlive a server. */
export async function leftOf(server: Pick<Started, 'left'>, limit?: number): Promise<string[]> {
  return (await lasting(() => server.left(), limit)).map((pid) => `process ${pid} is left`)
}

/** Stops a server that runs. It must end well, leave no process, and have warned of nothing but what is `expected`. */
export async function wrongWithStop(server: Started, expected?: readonly RegExp[]) {
  const before = server.exit
  const exit = await server.endBy('SIGTERM').catch((error: Error) => error.message)
  const left = await leftOf(server, 5_000)
  server.killAll()
  return [
    ...broken([
      [before === undefined, 'it had ended before it was told to'],
      [exit === 0, `it ended with ${exit}`],
    ]),
    ...left,
    ...complaints(server.log, expected).map(({ msg }) => `it said: ${msg}`),
  ]
}
