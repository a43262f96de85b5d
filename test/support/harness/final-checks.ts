/** Checks that must hold after any server has stopped. Each returns a message per violation. */

import type { ServerStatus, StatusCounters } from 'preforkd'
import { listZombies, waitUntil } from './processes.js'
import type { TestProcess } from './test-process.js'
import { unexpectedWarnings } from './unexpected-warnings.js'

/** A condition, and the message if it is false. */
export type Check = readonly [isSo: boolean, sentence: string]

/** The messages of the failed checks. */
export function failedChecks(checks: readonly Check[]): string[] {
  return checks.filter(([holds]) => !holds).map(([, message]) => message)
}

/**
 * Polls `find` until it returns nothing, and returns what remains at the timeout. Many resources
 * disappear just after their owner.
 */
export async function pollUntilEmpty<T>(
  find: () => T[] | Promise<T[]>,
  timeoutMs?: number,
): Promise<T[]> {
  let found: T[] | undefined
  const isEmpty = async () => {
    // Reset this first, so that an exception from `find` is not mistaken for the timeout.
    found = undefined
    found = await find()
    return found.length === 0
  }
  await waitUntil(isEmpty, 'nothing to be found', timeoutMs).catch((error) => {
    if (found === undefined) throw error
  })
  return found ?? []
}

/**
 * Whether no connection or order is open. A client sees its connection end before the parent does.
 */
export function isQuiescent({ counters, states }: ServerStatus): boolean {
  return counters.held + states.ordered + states.late === 0
}

/** Checks the counters of a server that has no more clients. */
export function checkCounters(counters: StatusCounters): string[] {
  const { accepted, done, cut, skipped, held, lost } = counters
  const countersJson = JSON.stringify(counters)
  return failedChecks([
    [accepted === done + cut + skipped + held + lost, `counters do not add up: ${countersJson}`],
    [held === 0, `connections are held: ${countersJson}`],
  ])
}

/** Checks the status of a stopped server. */
export function checkFinalStatus({ counters, kids, states }: ServerStatus): string[] {
  const { spawns, deaths } = counters
  const checks: Check[] = [
    [deaths === spawns, `of ${spawns} kids ${deaths} were reaped`],
    [kids.length === 0, `the scoreboard is not empty: ${JSON.stringify(kids)}`],
    [!Object.values(states).some(Boolean), `kids are left: ${JSON.stringify(states)}`],
  ]
  return [...checkCounters(counters), ...failedChecks(checks)]
}

/**
 * The zombies that `parent` fails to reap. `among` limits this to its kids, if it has other
 * children.
 */
export function findUnreaped(parent: number, among?: readonly number[], timeoutMs?: number) {
  return pollUntilEmpty(() => listZombies(parent, among), timeoutMs)
}

/** The processes that outlive a server. */
export async function findLeftoverProcesses(
  server: Pick<TestProcess, 'livePids'>,
  timeoutMs?: number,
): Promise<string[]> {
  return (await pollUntilEmpty(() => server.livePids(), timeoutMs)).map(
    (pid) => `process ${pid} is left`,
  )
}

/**
 * Stops a running server, and checks that it exits with 0, leaves no process, and logged only
 * `expected` warnings.
 */
export async function stopAndCheck(server: TestProcess, expectedWarnings?: readonly RegExp[]) {
  const before = server.exit
  const exit = await server.signalAndWait('SIGTERM').catch((error: Error) => error.message)
  const leftoverProcesses = await findLeftoverProcesses(server, 5_000)
  server.killAll()
  return [
    ...failedChecks([
      [before === undefined, 'it had ended before it was told to'],
      [exit === 0, `it ended with ${exit}`],
    ]),
    ...leftoverProcesses,
    ...unexpectedWarnings(server.log, expectedWarnings).map(({ msg }) => `it said: ${msg}`),
  ]
}
