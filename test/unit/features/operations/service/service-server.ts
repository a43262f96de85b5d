/** A server without processes, which records what a service asks of it. */

import { keepRestartOptions, type Options } from '../../../../../src/options/registry.js'
import {
  type ReloadMode,
  validateReloadMode,
} from '../../../../../src/parent/server/reload-mode.js'
import type { Server } from '../../../../../src/parent/server/server.js'
import { FileTrust } from '../../../../../src/system/processes/file-trust.js'
import { ScriptedServer } from '../../scripted-server.js'

export class ServiceServer extends ScriptedServer {
  readonly fileTrust = new FileTrust()
  readonly #calls: string[] = []
  #lastChange = Promise.resolve()
  /** The results of calls, by name. Other calls resolve at once. */
  readonly results: Record<string, Promise<unknown>> = {}
  /** The reloads and upgrades that are queued. */
  readonly pending = new Set<string>()
  signal = new AbortController().signal
  readonly openListeners = []
  readonly lostLineCounters = new Map()
  closed: Promise<void> = new Promise(() => {})
  override readonly reporter = {
    write: () => 0,
    emit: (event: string) => this.record(`emit ${event}`),
    log: { isSeparateFromStderr: false },
  }
  readonly reloads = {
    changeQueue: {
      isPending: (kind: string) => this.pending.has(kind),
      rejectQueued: (_kind: string, reason: Error) => this.record('rejectQueued', reason.message),
      runAfterQueuedReloads: (action: () => void) => action(),
      enqueue: (_kind: string, run: (signal: AbortSignal) => Promise<void>) => {
        const turn = Promise.all([this.results.queue, this.#lastChange.catch(() => {})])
        this.#lastChange = turn.then(() => run(this.signal))
        return this.#lastChange
      },
    },
    requestReloadFrom: (
      mode: ReloadMode,
      perform: (signal: AbortSignal, mode: ReloadMode) => Promise<void>,
    ): Promise<void> => {
      validateReloadMode(mode)
      return this.reloads.changeQueue.enqueue('reload', (signal) => perform(signal, mode))
    },
    reloadNow: async (options: Options) => {
      await this.record('reloadNow')
      this.options = keepRestartOptions(this.options, options)
      return []
    },
    reportInvalidOptions: (reason: string) => this.record('rejected', reason),
    restartKids: () => this.record('restartKids'),
  }

  start = () => this.record('start')
  stop = ({ graceful = true } = {}) => this.record(graceful ? 'stop' : 'quit')
  stopWithError = (error: Error) => this.record('fail', error.message)
  onInterrupt = () => this.record('interrupt')
  reopenLog = () => this.record('reopenLog')
  resize = (by: number) => this.record('resize', by)
  park = () => this.record('park')
  parkAndWait = () => {
    this.scenario.dispatch({ type: 'park' })
    return this.record('parkAndWait')
  }
  promote = () => this.record('promote')
  readReleaseEnvironment = () => process.env
  rollback = () => this.record('rollback')
  prepareUpgrade = () => this.record('prepareUpgrade')
  handOverListeners = () => this.record('handOver')

  get server(): Server {
    return this as unknown as Server
  }

  record(name: string, ...args: unknown[]): Promise<unknown> {
    this.#calls.push([name, ...args].join(' '))
    return this.results[name] ?? Promise.resolve()
  }

  /** Returns the calls since the last time. */
  takeCalls(): string[] {
    return this.#calls.splice(0)
  }

  /** Makes a call wait until the returned function is called, with an error if it is to fail. */
  hold(name: string): (error?: Error) => void {
    let finish = (_error?: Error) => {}
    this.results[name] = new Promise<void>((resolve, reject) => {
      finish = (error) => (error === undefined ? resolve() : reject(error))
    })
    return finish
  }
}
