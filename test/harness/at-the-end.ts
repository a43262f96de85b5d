/** Checks that must hold after any server has stopped. Each returns a message per violation. */

import type { ServerStatus, StatusCounters } from 'preforkd'
import { complaints } from './complaints.js'
import { until, zombies } from './processes.js'
import type { Started } from './started.js'

/** A condition, and the message if it is false. */
export type Rule = readonly [isSo: boolean, sentence: string]

/** The messages of the failed checks. */
export function broken(rules: readonly Rule[]): string[] {
  return rules.filter(([isSo]) => !isSo).map(([, sentence]) => sentence)
}

/**
 * Polls `find` until it returns nothing, and returns what remains at the timeout. Many resources
 * disappear just after their owner.
 */
export async function lasting<T>(look: () => T[] | Promise<T[]>, limit?: number): Promise<T[]> {
  let found: T[] | undefined
  const isNothing = async () => {
    // Reset this first, so that an exception from `find` is not mistaken for the timeout.
    found = undefined
    found = await look()
    return found.length === 0
  }
  await until(isNothing, 'nothing to be found', limit).catch((error) => {
    if (found === undefined) throw error
  })
  return found ?? []
}

/**
 * Whether no connection or order is open. A client sees its connection end before the parent does.
 */
export function isAtRest({ counters, states }: ServerStatus): boolean {
  return counters.held + states.ordered + states.late === 0
}

/** Checks the counters of a server that has no more clients. */
export function wrongWithCounters(counters: StatusCounters): string[] {
  const { accepted, done, cut, skipped, held, lost } = counters
  const numbers = JSON.stringify(counters)
  return broken([
    [accepted === done + cut + skipped + held + lost, `counters do not add up: ${numbers}`],
    [held === 0, `connections are held: ${numbers}`],
  ])
}

/** Checks the status of a stopped server. */
export function wrongWithLastStatus({ counters, kids, states }: ServerStatus): string[] {
  const { spawns, deaths } = counters
  const rules: Rule[] = [
    [deaths === spawns, `of ${spawns} kids ${deaths} were reaped`],
    [kids.length === 0, `the scoreboard is not empty: ${JSON.stringify(kids)}`],
    [!Object.values(states).some(Boolean), `kids are left: ${JSON.stringify(states)}`],
  ]
  return [...wrongWithCounters(counters), ...broken(rules)]
}

/**
 * The zombies that `parent` fails to reap. `among` limits this to its kids, if it has other
 * children.
 */
export function unreaped(parent: number, among?: readonly number[], limit?: number) {
  return lasting(() => zombies(parent, among), limit)
}

/** The processes that outlive a server. */
export async function leftOf(server: Pick<Started, 'left'>, limit?: number): Promise<string[]> {
  return (await lasting(() => server.left(), limit)).map((pid) => `process ${pid} is left`)
}

/**
 * Stops a running server, and checks that it exits with 0, leaves no process, and logged only
 * `expected` warnings.
 */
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
