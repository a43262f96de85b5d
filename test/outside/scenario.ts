/**
 * The type of a deployment scenario: servers in a realistic environment, and an event that hits
 * them under load.
 */

import type { Clients } from './clients.js'
import { type Begun, type Found, foundBy, type Harm } from './ledger.js'

export interface Scenario {
  /** Command-line arguments select scenarios by this name. */
  readonly name: string
  readonly title: string
  /** Required programs. The scenario is skipped if one is missing. */
  readonly needs: readonly string[]
  /** Whether an unexplained loss counts as a failure of preforkd. */
  readonly isOurs: boolean
  /**
   * Downloads what the scenario needs beforehand, because its namespaces have no network access.
   */
  readonly prepare?: () => unknown
  readonly run: (given: Given) => Promise<Result>
}

export interface Given {
  /** Requests per second. */
  readonly rate: number
  /** Registers a cleanup that runs however the scenario ends. */
  readonly atEnd: (clean: () => Promise<void>) => void
}

export type Result = Found & { readonly seen: string }

/** What a scenario did and observed. */
export interface Outcome {
  /** The deliberate outage, if any. Without one, no request may be lost. */
  readonly harm?: Harm
  /** An observation for the results table. */
  readonly seen?: string
}

/** Runs `action` while the clients send requests, then stops them and summarizes what they got. */
export async function under(
  clients: Clients,
  hosts: readonly Begun[],
  happens: () => Promise<Outcome>,
): Promise<Result> {
  const { harm, seen = '' } = await happens()
  await clients.end()
  return { ...foundBy(clients, hosts, harm), seen }
}
