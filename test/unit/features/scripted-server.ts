/** A server without processes, for testing one feature. A `Scenario` supplies its state. */

import { EventEmitter } from 'node:events'
import type { Logger } from 'pino'
import type { CoreSettings } from '../../../src/core/settings.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { Options } from '../../../src/options/registry.js'
import type { KidActivity } from '../../../src/parent/loop/features.js'
import type { FeatureEvent, ParentView } from '../../../src/parent/loop/parent-view.js'
import type { LogLine } from '../../../src/parent/reporting/log-lines.js'
import type { ServerService, ServerView } from '../../../src/parent/server/server-view.js'
import type { ServerState } from '../../../src/parent/server/states.js'
import { readStatus } from '../../../src/parent/server/status.js'
import { Scenario } from '../core/scenario.js'

const defaultOptions = parseOptions({ handler: 'h.js' })

/** A logger that collects its lines as `level: text`. */
export function createRecordingLog(lines: string[]) {
  const record =
    (level: string) =>
    (...args: unknown[]) =>
      void lines.push(`${level}: ${args.at(-1)}`)
  const [debug, info, warn, error] = ['debug', 'info', 'warn', 'error'].map(record)
  return { level: 'info', debug, info, warn, error } as unknown as Logger
}

/** It starts with two idle kids. */
export class ScriptedServer extends EventEmitter {
  readonly scenario: Scenario
  options: Options
  state: ServerState = 'running'
  hasHandedOver = false
  parent: ParentView | undefined
  service: Partial<ServerService> | undefined
  /** What the parent knows about each kid. */
  readonly pids = new Map<number, number>()
  readonly activities = new Map<number, KidActivity>()
  /** What features have dispatched and logged. */
  readonly dispatched: FeatureEvent[] = []
  readonly lines: string[] = []
  readonly log = createRecordingLog(this.lines)
  readonly reporter = { write: ([level, , text]: LogLine) => this.lines.push(`${level}: ${text}`) }

  constructor(options: Partial<Options> = {}, settings: Partial<CoreSettings> = {}) {
    super()
    this.options = { ...defaultOptions, ...options }
    this.scenario = Scenario.ready(settings)
    this.parent = {
      state: this.scenario.state,
      releases: { status: () => undefined },
      pidOf: (kid: number) => this.pids.get(kid),
      processOf: () => undefined,
      getKidActivity: (kid: number) => this.activities.get(kid) ?? {},
      backlogLengths: () => this.scenario.backlogs,
      dispatch: (event: FeatureEvent) => void this.dispatched.push(event),
      pingSilentKids: async () => {},
      pullJournals: () => {},
    } as unknown as ParentView
  }

  get view(): ServerView {
    return this as unknown as ServerView
  }

  status() {
    return readStatus(this.parent as Parameters<typeof readStatus>[0], [], 0)
  }

  /** No kid names its clients. */
  async requestConnectionReport(): Promise<undefined> {}

  /** Puts a kid into a state directly, without the events that would lead there. */
  setKid(number: number, fields: object): void {
    Object.assign(this.scenario.kid(number), fields)
  }

  /** Returns the lines that were logged since the last call. */
  takeLines(): string[] {
    return this.lines.splice(0)
  }
}
