/** A command under a load that does not end while it is reloaded, upgraded and stopped; used by the tests of signals. */

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SocketAddress } from 'preforkd'
import type { Test } from 'tap'
import { Ledger } from '../clients/ledger.js'
import { Client, placeOf } from '../clients/tcp.js'
import { shortDirectory } from '../harness/places.js'
import { isAlive, offspring, pass, until, within } from '../harness/processes.js'
import { Run, type RunOptions } from '../harness/run.js'

/** A handler that answers with its version and its pid. */
export function version(name: string): string {
  return `export default (socket) => {
  socket.on('error', () => {})
  socket.end('${name} ' + process.pid + '\\n')
}\n`
}

/** A directory that a server is deployed to; removed after the test. */
export class Deploy {
  readonly directory: string
  readonly handler: string

  constructor(t: Test, text = version('one')) {
    this.directory = shortDirectory(t)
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

/** A command, its heirs, and whoever connects to them. */
export class Signalled {
  readonly run: Run
  readonly clients: Clients

  constructor(t: Test, args: readonly string[], socket?: string, how?: RunOptions) {
    const listen = socket === undefined ? '127.0.0.1:0' : `unix:${socket}`
    this.run = new Run(t, ['--listen', listen, ...args], how)
    this.clients = new Clients(() => placeOf(socket ?? this.run))
    // A test that fails does not get as far as to end them.
    t.teardown(() => this.clients.stop())
  }

  /** One that is up. */
  static async ready(...args: ConstructorParameters<typeof Signalled>): Promise<Signalled> {
    const server = new Signalled(...args)
    await server.said(/^ready: /)
    return server
  }

  /** Lines of the log that match. */
  lines(pattern: RegExp): string[] {
    return this.run.lines(pattern)
  }

  /** Settles once so many lines of the log match, of whatever parent. */
  async said(pattern: RegExp, count = 1): Promise<string> {
    return (await this.run.logged(pattern, count)).msg
  }

  /** The pid of the parent that was last ready. */
  get parent(): number {
    const line = this.lines(/^ready: /).at(-1)
    return Number(/, pid (\d+)/.exec(line ?? '')?.[1])
  }

  get kids(): number[] {
    return offspring(this.parent)
  }

  /** Settles once there are so many kids. */
  async haveKids(count: number): Promise<void> {
    await until(() => this.kids.length === count, `${count} kids`)
  }

  signal(name: NodeJS.Signals, pid = this.parent): void {
    process.kill(pid, name)
  }

  /** One connection: what was answered, or what became of it. */
  async ask(): Promise<string> {
    const { result, text } = await new Client(this.clients.address()).outcome
    return result === 'ok' ? text.trim() : result
  }

  /** Settles once all the answers are of a version. */
  async serves(name: string): Promise<void> {
    await until(async () => (await this.ask()).startsWith(`${name} `), `${name} to be served`)
  }

  /** Stops the last parent gracefully and sees that nothing is left: no process, no file. */
  async end(t: Test, files: readonly string[] = []): Promise<void> {
    const failed = await this.clients.stop()
    t.same(failed, [], 'no client has failed')
    if (isAlive(this.parent)) this.signal('SIGTERM')
    t.equal(await this.run.end(t), 0, 'exit code')
    t.same(files.filter(existsSync), [], 'no file is left')
  }
}

/** Milliseconds between two connections of a client. */
const rest = 5

/** Clients that connect again and again, and leave time to the server that reloads meanwhile. */
export class Clients {
  readonly address: () => SocketAddress
  readonly ledger = new Ledger<undefined>()
  #loops: Promise<void>[] = []
  #over = false

  constructor(address: () => SocketAddress) {
    this.address = address
  }

  begin(count: number): void {
    this.#loops = Array.from({ length: count }, async () => {
      while (!this.#over) {
        const entry = this.ledger.send(undefined)
        const { result } = await new Client(this.address()).outcome
        entry.end(result === 'ok' ? 'answered' : 'lost', result)
        await pass(rest)
      }
    })
  }

  /** Settles once so many more connections have been served. */
  async more(count: number): Promise<void> {
    const ended = () => this.ledger.entries.filter(({ became }) => became !== undefined).length
    const goal = ended() + count
    await until(() => ended() >= goal, `${count} more connections`)
  }

  /** Ends it; gives whatever did not end well. */
  async stop(): Promise<string[]> {
    this.#over = true
    await within(Promise.all(this.#loops), 'clients to end')
    return this.ledger.unexplained.map(({ how }) => how)
  }
}

/** What a pid file says at this moment, or what the one says that an upgrade has put aside. */
export function pidIn(path: string): number {
  // A failed upgrade may give the file its name back after the first look and before the second.
  for (const name of [path, `${path}.old`, path]) {
    try {
      return Number(readFileSync(name, 'latin1'))
    } catch {
      // Not there: then the other is.
    }
  }
  return Number.NaN
}
