/**
 * What every benchmark works with. It collects samples, and keeps the failure of one server from
 * ending the measurements of the others.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { App, AppSpec } from './candidates.js'
import type { Plan } from './plan.js'
import { type Failure, type Figures, type Sample, type Server, serverNames } from './results.js'

/** After this many failures, a server is left out of the rest of a benchmark. */
const maxFailures = 4
/** Servers that are measured side by side get the same arrivals, shifted to spread the CPU use. */
const staggerMs = 37

export interface BenchOptions {
  readonly plan: Plan
  /** Other servers are skipped. */
  readonly servers: readonly Server[]
  readonly startApp: (server: Server, spec: AppSpec) => Promise<App>
  readonly log: (line: string) => void
}

type Start = (server: Server) => Promise<App>
type Use = (apps: readonly App[]) => Promise<unknown>
type Measure = (app: App) => Promise<Figures>

export class Bench {
  readonly samples: Sample[] = []
  readonly failures: Failure[] = []
  readonly plan: Plan
  readonly startApp: BenchOptions['startApp']
  readonly log: BenchOptions['log']
  readonly #servers: readonly Server[]

  constructor({ plan, servers, startApp, log }: BenchOptions) {
    this.plan = plan
    this.startApp = startApp
    this.log = log
    this.#servers = servers
  }

  /** Like `withStartedApps`, but skips `use` if no server has started. */
  withApps(servers: readonly Server[], start: Start, use: Use): Promise<void> {
    return this.withStartedApps(servers, start, async (apps) => apps.length > 0 && use(apps))
  }

  /** Starts the servers one by one, passes those that did start to `use`, and stops them. */
  async withStartedApps(servers: readonly Server[], start: Start, use: Use): Promise<void> {
    const apps: App[] = []
    try {
      for (const server of servers) {
        const startOnce = () => this.attempt(server, () => start(server))
        const app = (await startOnce()) ?? (await startOnce())
        if (app !== undefined) apps.push(app)
      }
      await use(apps)
    } finally {
      await Promise.all(
        apps.map((app) => app.stop().catch((error) => this.recordFailure(error, app.server))),
      )
    }
  }

  /** Measures running apps one after another. */
  async measureInTurns(scenario: string, round: number, apps: readonly App[], measure: Measure) {
    for (const app of rotate(apps, round)) await this.#record(scenario, round, app, measure)
  }

  /** Measures running apps at the same time. Suits only loads that need little CPU. */
  async measureSideBySide(scenario: string, apps: readonly App[], measure: Measure, round = 0) {
    await Promise.all(
      apps.map(async (app, index) => {
        await sleep(staggerMs * index)
        await this.#record(scenario, round, app, measure)
      }),
    )
  }

  /** Starts, measures and stops one server after another. */
  async measureFresh(
    scenario: string,
    round: number,
    servers: readonly Server[],
    start: Start,
    measure: Measure,
  ) {
    for (const server of rotate(servers, round))
      await this.withApps([server], start, (apps) =>
        this.measureInTurns(scenario, round, apps, measure),
      )
  }

  /** Resolves to undefined if the work fails, or if the server is left out. */
  async attempt<T>(server: Server, work: () => Promise<T>): Promise<T | undefined> {
    const failureCount = this.failures.filter((failure) => failure.server === server).length
    if (!this.#servers.includes(server) || failureCount >= maxFailures) return undefined
    try {
      return await work()
    } catch (error) {
      this.recordFailure(error, server)
      return undefined
    }
  }

  recordFailure(error: unknown, server?: Server): void {
    const message = error instanceof Error ? error.message : String(error)
    this.failures.push(server === undefined ? { message } : { server, message })
    this.log(`FAILED: ${server === undefined ? 'the benchmark' : serverNames[server]}: ${message}`)
  }

  async #record(scenario: string, round: number, app: App, measure: Measure): Promise<void> {
    const { server } = app
    const figures = await this.attempt(server, () => measure(app))
    if (figures === undefined) return
    this.samples.push({ scenario, server, round, figures })
    const texts = Object.entries(figures).map(
      ([name, value]) => `${name} ${value === null ? '-' : Number(value.toPrecision(5))}`,
    )
    this.log(`${scenario}, ${serverNames[server]}: ${texts.join(', ')}`)
  }
}

/** Gives each round another order, so that drift in the machine's speed affects all equally. */
export function rotate<T>(items: readonly T[], round: number): T[] {
  const first = round % items.length
  return [...items.slice(first), ...items.slice(0, first)]
}
