/**
 * Helpers that keep the CLI under constant load while it is reloaded, upgraded and stopped by
 * signals.
 */

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SocketAddress } from 'preforkd'
import type { Test } from 'tap'
import { Ledger } from '../clients/ledger.js'
import { Client, resolveEndpoint } from '../clients/tcp.js'
import { shortTempDirectory } from './addresses.js'
import { childPids, isAlive, letTimePass, waitUntil, withTimeout } from './processes.js'
import { CliRun, type RunOptions } from './run.js'

/** The source of a handler that responds with its version and pid. */
export function handlerSource(name: string): string {
  return `export default (socket) => {
  socket.on('error', () => {})
  socket.end('${name} ' + process.pid + '\\n')
}\n`
}

/** A deploy directory, removed after the test. */
export class DeployDirectory {
  readonly directory: string
  readonly handler: string

  constructor(t: Test, text = handlerSource('one')) {
    this.directory = shortTempDirectory(t)
    this.handler = this.path('handler.mjs')
    this.write(text)
  }

  path(name: string): string {
    return join(this.directory, name)
  }

  write(text: string, name = 'handler.mjs'): void {
    writeFileSync(this.path(name), text)
  }
}

/** A running CLI, including the new parents of its upgrades, and its clients. */
export class ServerUnderLoad {
  readonly run: CliRun
  readonly clients: Clients

  constructor(t: Test, args: readonly string[], socket?: string, runOptions?: RunOptions) {
    const listenAddress = socket === undefined ? '127.0.0.1:0' : `unix:${socket}`
    this.run = new CliRun(t, ['--listen', listenAddress, ...args], runOptions)
    this.clients = new Clients(() => resolveEndpoint(socket ?? this.run))
    // A failing test may never stop them itself.
    t.teardown(() => this.clients.stop())
  }

  /** Starts a server and waits until it is ready. */
  static async ready(
    ...args: ConstructorParameters<typeof ServerUnderLoad>
  ): Promise<ServerUnderLoad> {
    const server = new ServerUnderLoad(...args)
    await server.waitForLog(/^ready: /)
    return server
  }

  /** The log lines that match. */
  lines(pattern: RegExp): string[] {
    return this.run.lines(pattern)
  }

  /** Waits for `count` matching log lines, from any parent. */
  async waitForLog(pattern: RegExp, count = 1): Promise<string> {
    return (await this.run.logged(pattern, count)).msg
  }

  /** The pid of the parent that most recently logged ready. */
  get parent(): number {
    const line = this.lines(/^ready: /).at(-1)
    return Number(/, pid (\d+)/.exec(line ?? '')?.[1])
  }

  get kids(): number[] {
    return childPids(this.parent)
  }

  /** Waits until the parent has `count` kids. */
  async waitForKids(count: number): Promise<void> {
    await waitUntil(() => this.kids.length === count, `${count} kids`)
  }

  signal(name: NodeJS.Signals, pid = this.parent): void {
    process.kill(pid, name)
  }

  /** Makes one connection, and returns the response or the kind of failure. */
  async ask(): Promise<string> {
    const { result, text } = await new Client(this.clients.address()).outcome
    return result === 'ok' ? text.trim() : result
  }

  /** Waits until the given version responds. */
  async waitForVersion(name: string): Promise<void> {
    await waitUntil(async () => (await this.ask()).startsWith(`${name} `), `${name} to be served`)
  }

  /**
   * Stops the current parent gracefully, and asserts that no client failed and no process or file
   * is left.
   */
  async end(t: Test, files: readonly string[] = []): Promise<void> {
    const failures = await this.clients.stop()
    t.same(failures, [], 'no client has failed')
    if (isAlive(this.parent)) this.signal('SIGTERM')
    t.equal(await this.run.end(t), 0, 'exit code')
    t.same(files.filter(existsSync), [], 'no file is left')
  }
}

/** The pause between two connections of a client. */
const pauseMs = 5

/** Clients that reconnect in a loop, pausing so that the server has CPU time to reload. */
export class Clients {
  readonly address: () => SocketAddress
  readonly ledger = new Ledger<undefined>()
  #loops: Promise<void>[] = []
  #isStopped = false

  constructor(address: () => SocketAddress) {
    this.address = address
  }

  begin(count: number): void {
    this.#loops = Array.from({ length: count }, async () => {
      while (!this.#isStopped) {
        const entry = this.ledger.send(undefined)
        const { result } = await new Client(this.address()).outcome
        entry.end(result === 'ok' ? 'answered' : 'lost', result)
        await letTimePass(pauseMs)
      }
    })
  }

  /** Waits until `count` more connections have ended. */
  async waitForMore(count: number): Promise<void> {
    const countEnded = () =>
      this.ledger.entries.filter(({ outcome }) => outcome !== undefined).length
    const targetCount = countEnded() + count
    await waitUntil(() => countEnded() >= targetCount, `${count} more connections`)
  }

  /** Stops the clients and returns their failures. */
  async stop(): Promise<string[]> {
    this.#isStopped = true
    await withTimeout(Promise.all(this.#loops), 'clients to end')
    return this.ledger.unexplained.map(({ how }) => how)
  }
}

/** Reads a pid file, or the `.old` file to which an upgrade has renamed it. */
export function readPidFile(path: string): number {
  // A failed upgrade may rename the file back between the first two attempts.
  for (const name of [path, `${path}.old`, path]) {
    try {
      return Number(readFileSync(name, 'latin1'))
    } catch {
      // Missing, so try the other name.
    }
  }
  return Number.NaN
}
