/** A user with private socket directories and a project directory, who types commands there. */

import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, type RunOptions } from '../../support/harness/run.js'

/** Root would see other tests' servers too, so it acts as nobody. */
const isRoot = process.geteuid?.() === 0
const uid = isRoot ? 65_534 : (process.geteuid?.() as number)

/** Runs a process as an ordinary user, whose socket directories a test can make private. */
export const asOrdinaryUser: RunOptions = isRoot ? { uid } : {}

/** Creates a private directory that the ordinary user owns, unless it exists. */
export function makeUserDirectory(path: string): void {
  mkdirSync(path, { mode: 0o700, recursive: true })
  if (isRoot) chownSync(path, uid, uid)
}

/** An ordinary user who writes files in a working directory, and starts the CLI there. */
export abstract class PrivateUser {
  protected readonly t: Test
  readonly #runs: CliRun[] = []

  constructor(t: Test) {
    this.t = t
  }

  /** The working directory, and the variables that keep this user apart from other tests. */
  protected abstract get environment(): { cwd: string; env: NodeJS.ProcessEnv }

  path(name: string): string {
    return join(this.environment.cwd, name)
  }

  /** Objects are written as JSON. */
  write(name: string, content: string | object): void {
    mkdirSync(dirname(this.path(name)), { recursive: true })
    writeFileSync(this.path(name), typeof content === 'string' ? content : JSON.stringify(content))
  }

  runOptions(extraEnv: NodeJS.ProcessEnv = {}): RunOptions {
    const { cwd, env } = this.environment
    return { cwd, env: { ...env, ...extraEnv }, ...asOrdinaryUser }
  }

  protected startCli(args: readonly string[], { env, ...options }: RunOptions): CliRun {
    const run = new CliRun(this.t, args, { ...this.runOptions(env), ...options })
    this.#runs.push(run)
    return run
  }

  /** Waits until all processes that this user has started have exited. */
  waitUntilEmpty(): Promise<void> {
    const isEmpty = () => this.#runs.every((run) => run.livePids().length === 0)
    return waitUntil(isEmpty, 'all processes to exit')
  }
}

/** A user whose socket directories a test can inspect and remove. */
export class UserSession extends PrivateUser {
  /** The working directory. It also stands for /var/tmp. */
  readonly directory: string
  readonly runtimeDirectory: string
  readonly persistentDirectory: string

  constructor(t: Test, files: Readonly<Record<string, string | object>> = {}) {
    super(t)
    this.directory = shortTempDirectory(t)
    chmodSync(this.directory, 0o777)
    this.runtimeDirectory = this.path('run')
    this.persistentDirectory = this.path(`preforkd-${uid}`)
    this.logIn()
    for (const [name, content] of Object.entries(files)) this.write(name, content)
  }

  /** Creates the runtime directory, as systemd-logind does. */
  logIn(): void {
    makeUserDirectory(this.runtimeDirectory)
  }

  protected get environment() {
    const env = { XDG_RUNTIME_DIR: this.runtimeDirectory, PREFORKD_TMPDIR: this.directory }
    return { cwd: this.directory, env }
  }

  /** Starts preforkd with the words of `line`. */
  start(line: string, env: NodeJS.ProcessEnv = {}): CliRun {
    return this.startCli(line.split(' ').filter(Boolean), { env })
  }

  /** Runs a command to its end, and asserts its exit code. */
  async run(line: string, exitCode = 0, env?: NodeJS.ProcessEnv): Promise<CliRun> {
    const run = this.start(line, env)
    this.t.equal(await run.end(this.t), exitCode, `preforkd ${line}\n${run.stderr}`.trimEnd())
    return run
  }

  /** The entries of `list --all --json`, by name. */
  async list(env?: NodeJS.ProcessEnv): Promise<Record<string, ListEntry>> {
    const entries: ListEntry[] = JSON.parse((await this.run('list --all --json', 0, env)).stdout)
    return Object.fromEntries(entries.map((entry) => [entry.name, entry]))
  }
}

export interface ListEntry {
  readonly name: string
  readonly pid: number | null
  readonly phase: string
  readonly restarts: number
  readonly generation?: number
  readonly listeners?: readonly { readonly address: string }[]
}
