/**
 * The type of a deployment scenario: servers in a realistic environment, and an event that hits
 * them under load.
 */

import type { LoadClients } from './clients.js'
import { type LoadSummary, type Outage, type RequestSource, summarizeLoad } from './losses.js'

export interface Scenario {
  /** Command-line arguments select scenarios by this name. */
  readonly name: string
  readonly title: string
  /** Required programs. The scenario is skipped if one is missing. */
  readonly needs: readonly string[]
  /** Whether an unexplained loss counts as a failure of preforkd. */
  readonly testsPreforkd: boolean
  /**
   * Downloads what the scenario needs beforehand, because its namespaces have no network access.
   */
  readonly prepare?: () => unknown
  readonly run: (context: ScenarioContext) => Promise<Result | Observation>
}

export interface ScenarioContext {
  /** Requests per second. */
  readonly rate: number
  /** Registers a cleanup that runs however the scenario ends. */
  readonly atEnd: (cleanup: () => Promise<void>) => void
}

/** The result of a scenario without load, which throws if it fails. */
export interface Observation {
  readonly seen: string
}

export type Result = LoadSummary & Observation

/** What a scenario did and observed. */
export interface Outcome {
  /** The deliberate outage, if any. Without one, no request may be lost. */
  readonly outage?: Outage
  /** An observation for the results table. */
  readonly seen?: string
}

/** Runs `action` while the clients send requests, then stops them and summarizes what they got. */
export async function runUnderLoad(
  clients: LoadClients,
  hosts: readonly RequestSource[],
  action: () => Promise<Outcome>,
): Promise<Result> {
  const { outage, seen = '' } = await action()
  await clients.end()
  return { ...summarizeLoad(clients, hosts, outage), seen }
}
