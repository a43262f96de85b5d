/**
 * The servers of one configuration file, and the changes that signals and commands make to them.
 */

import { enterReplacedDirectory } from '../../common/directory.js'
import { exitCodes, UsageError } from '../../common/errors.js'
import type { EventLogger } from '../../common/log-events.js'
import type { ListChanges, ListReport } from '../../features/admin/list-report.js'
import {
  updatableVariables,
  type Variables,
} from '../../features/operations/service/environment-update.js'
import { readServerNames } from '../configuration-file.js'
import { mayBeRunning } from './already-running.js'
import { ServerProcess } from './server-process.js'

/** Where a list comes from, and how to run one of its servers. */
export interface ListSource {
  readonly file: string
  /** The names in the file at startup. */
  readonly serverNames: readonly string[]
  /** The arguments for preforkd. */
  argsForServer(name: string): readonly string[]
  /** Called with the variables from `restart --update-env` that all these servers have now. */
  onEnvironmentUpdated?(updates: Variables, serverNames: readonly string[]): void
}

export class ServerList {
  isStopping = false
  readonly #source: ListSource
  readonly #log: EventLogger
  readonly #onChange: () => void
  readonly #servers = new Map<string, ServerProcess>()
  /** The names in the file when it was last read. */
  #configuredNames: readonly string[]
  /** Variables from `restart --update-env`, for servers that are added later. */
  #updatedVariables: Variables = {}
  /** Variables for the next `start` of a server, or under '' for the next `applyConfiguration`. */
  readonly #proposals = new Map<string, Variables>()

  /** Starts no server. `onChange` is called after any server has changed state. */
  constructor(source: ListSource, log: EventLogger, onChange: () => void) {
    this.#source = source
    this.#log = log
    this.#onChange = onChange
    this.#configuredNames = source.serverNames
    for (const name of source.serverNames) this.#addServer(name)
  }

  /** A server that is no longer in the file belongs to the list until it has exited. */
  get servers(): ServerProcess[] {
    return [...this.#servers.values()].filter(
      ({ name, state }) => this.#configuredNames.includes(name) || state !== 'ended',
    )
  }

  report(): ListReport {
    return {
      pid: process.pid,
      file: this.#source.file,
      isStopping: this.isStopping,
      servers: this.servers.map(({ name, state, pid, restartCount }) => ({
        name,
        state,
        pid,
        restarts: restartCount,
      })),
    }
  }

  /** @throws UsageError if the list has no such server */
  get(name: string): ServerProcess {
    const server = this.#servers.get(name)
    if (server !== undefined) return server
    throw this.#unknownServerError(name)
  }

  /**
   * Starts one server, which may be new in the file.
   * @throws UsageError
   */
  async start(name: string): Promise<void> {
    const variables = this.#takeProposal(name)
    const names = await this.#readNames()
    if (!names.includes(name)) throw this.#unknownServerError(name)
    this.#configuredNames = [...new Set([...this.#configuredNames, name])]
    const server = this.#servers.get(name) ?? this.#addServer(name)
    server.start(variables)
  }

  /**
   * For `preforkd reload`: starts the servers that are new in the file or have failed. It stops
   * none, and a stopped one stays stopped.
   * @throws UsageError
   */
  async applyConfiguration(): Promise<ListChanges> {
    const variables = this.#takeProposal('')
    const names = await this.#readNames()
    const outsiders = await this.#findOutsiders(names)
    const { removed, added } = this.#applyServerNames(names)
    for (const server of removed) if (!server.isRunning) this.#retireServer(server)
    const started = this.servers.filter(
      (server) =>
        !server.isRunning &&
        !outsiders.includes(server.name) &&
        (added.includes(server) || server.state !== 'ended'),
    )
    for (const server of started) server.start(variables)
    return { started: started.map(({ name }) => name), removed: removed.map(({ name }) => name) }
  }

  /**
   * For SIGHUP: stops the servers that are no longer in the file, reloads those that are running,
   * and starts all others.
   * @throws UsageError
   */
  async reloadAll(): Promise<void> {
    const names = await this.#readNames()
    const outsiders = await this.#findOutsiders(names)
    const { removed } = this.#applyServerNames(names)
    for (const server of removed) this.#retireServer(server)
    for (const server of this.#configuredNames.map((name) => this.get(name))) {
      if (server.isRunning) server.signal('SIGHUP')
      else if (!outsiders.includes(server.name)) server.start()
    }
  }

  stopAll(signal: NodeJS.Signals): void {
    this.isStopping = true
    for (const server of this.servers) void server.stop(signal, { isLogged: false })
  }

  /** Sets variables for the start that follows. A server keeps them only if it comes up. */
  proposeEnvironment(variables: Variables, name: string): void {
    this.#proposals.set(name, updatableVariables(variables))
  }

  /**
   * Sets variables for all later starts of one server. With the name '', it applies to the servers
   * that are not running or will be added; the others first have to reload with them.
   */
  updateEnvironment(variables: Variables, name: string): void {
    const accepted = updatableVariables(variables)
    if (name === '') this.#updatedVariables = { ...this.#updatedVariables, ...accepted }
    const servers =
      name === '' ? [...this.#servers.values()].filter((each) => !each.isRunning) : [this.get(name)]
    for (const server of servers) {
      server.updatedVariables = { ...server.updatedVariables, ...accepted }
      const onTrial = Object.entries(server.trialVariables).filter(([each]) => !(each in accepted))
      server.trialVariables = Object.fromEntries(onTrial)
    }
    const shared = Object.entries(accepted).filter(([variable, value]) =>
      this.servers.every(({ updatedVariables }) => updatedVariables[variable] === value),
    )
    this.#source.onEnvironmentUpdated?.(Object.fromEntries(shared), this.#configuredNames)
  }

  /** Enters the directory that has replaced the working directory. Returns the logged warnings. */
  followDirectory(): string[] {
    const warnings = enterReplacedDirectory()
    for (const warning of warnings) this.#log.warn({ event: 'release.directory_replaced' }, warning)
    return warnings
  }

  #takeProposal(name: string): Variables | undefined {
    const variables = this.#proposals.get(name)
    this.#proposals.delete(name)
    return variables
  }

  async #readNames(): Promise<readonly string[]> {
    this.followDirectory()
    const names = await readServerNames(this.#source.file)
    if (this.isStopping) throw new UsageError('the servers are stopping')
    return names
  }

  /**
   * Those of `names` that run outside this list, as after `--only`.
   * @throws UsageError
   */
  async #findOutsiders(names: readonly string[]): Promise<string[]> {
    const outsiders: string[] = []
    for (const name of names) {
      if (this.#servers.get(name)?.isRunning || !(await mayBeRunning(this.#source.file, name)))
        continue
      this.#log.warn(
        { event: 'supervisor.server_skipped' },
        `${name} runs outside this list: preforkd reload ${name} reloads it`,
      )
      outsiders.push(name)
    }
    if (this.isStopping) throw new UsageError('the servers are stopping')
    return outsiders
  }

  /** Takes over the file's names, and returns the servers that were added and removed. */
  #applyServerNames(names: readonly string[]) {
    const added = names
      .filter((name) => !this.#configuredNames.includes(name))
      .map((name) => this.#servers.get(name) ?? this.#addServer(name))
    this.#configuredNames = names
    return { added, removed: this.servers.filter(({ name }) => !names.includes(name)) }
  }

  #retireServer(server: ServerProcess): void {
    void server.stop()
    // Earlier failures of a removed server no longer affect the exit code.
    server.lastExitCode = exitCodes.stopped
  }

  #addServer(name: string): ServerProcess {
    const args = this.#source.argsForServer(name)
    const server = new ServerProcess(name, args, this.#log, {
      onChange: this.#onChange,
      onVariablesAccepted: (variables) => this.updateEnvironment(variables, name),
    })
    server.updatedVariables = this.#updatedVariables
    this.#servers.set(name, server)
    return server
  }

  #unknownServerError(name: string): UsageError {
    return new UsageError(`${this.#source.file} has no server ${JSON.stringify(name)}`)
  }
}
