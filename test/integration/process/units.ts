/** Runs test/support/fixtures/listening/unit.cjs, a program that forks as a plan says. */

import { copyFileSync } from 'node:fs'
import type { Test } from 'tap'
import { Connection, fetchJson } from '../../support/clients/http.js'
import { Traffic } from '../../support/clients/traffic.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, type RunOptions, runForStdout } from '../../support/harness/run.js'

export interface ForkPlan {
  readonly release?: string
  /** The role of each worker. With none, the program does not fork. */
  readonly workers?: readonly ('web' | 'asks' | 'job' | 'broken' | 'warms')[]
  readonly port?: number
  readonly primaryPort?: number
  /** The option of `listen()`. */
  readonly exclusive?: boolean
  readonly forksAtSignal?: boolean
  readonly forksWhenListening?: boolean
  readonly reforks?: boolean
  /** The primary stays alive without workers. */
  readonly stays?: boolean
  readonly handlesSigterm?: boolean
  readonly workersHandleSigterm?: boolean
}

/** Who has answered. */
export interface ResponderIdentity {
  readonly release: string
  readonly pid: number
  readonly id?: number
  readonly instance: string
  readonly from: string
}

export class ForkingServer {
  readonly deploy: DeployDirectory
  readonly run: CliRun
  readonly #t: Test
  readonly #plan: ForkPlan
  readonly #traffic: Traffic[] = []

  constructor(t: Test, plan: ForkPlan, flags: readonly string[] = [], options: RunOptions = {}) {
    this.#t = t
    this.#plan = plan
    this.deploy = new DeployDirectory(t)
    copyFileSync(fixture('listening/unit.cjs'), this.deploy.path('server.cjs'))
    this.release({})
    const args = [
      '--control',
      this.deploy.path('control'),
      '--pick',
      'fair',
      // Old and new units overlap, unless a test asks for one copy.
      ...(flags.includes('--single') ? [] : ['--single=off']),
      ...flags,
      'server.cjs',
    ]
    this.run = new CliRun(t, args, { cwd: this.deploy.directory, ...options })
    t.teardown(() => Promise.all(this.#traffic.map((each) => each.stop())))
  }

  static async ready(...args: ConstructorParameters<typeof ForkingServer>): Promise<ForkingServer> {
    const server = new ForkingServer(...args)
    await server.run.ready()
    return server
  }

  get #target() {
    return this.#plan.port ?? this.run.address()
  }

  /** Puts the first plan with these changes on disk. */
  release(changes: ForkPlan): void {
    this.deploy.write(JSON.stringify({ ...this.#plan, ...changes }), 'plan.json')
  }

  /** Settles with the log line with the reload's result. */
  async reload(changes: ForkPlan): Promise<string> {
    const outcomePattern = /^reload(ed:| failed)/
    const count = this.run.lines(outcomePattern).length
    this.release(changes)
    this.run.signal('SIGHUP')
    return (await this.run.logged(outcomePattern, count + 1, 60_000)).msg
  }

  ask(path = '/'): Promise<ResponderIdentity> {
    return fetchJson<ResponderIdentity>(this.#target, path)
  }

  /** Asks until so many processes have answered that `matches`. Sorted by their instance. */
  async meet(
    count: number,
    matches = (_: ResponderIdentity) => true,
  ): Promise<ResponderIdentity[]> {
    const responders = new Map<number, ResponderIdentity>()
    // `pick` only decides among equally loaded kids, and one may have the keep-alive traffic. So
    // each process that has answered keeps that connection, and is not the least loaded again.
    const connections: Connection[] = []
    try {
      await waitUntil(async () => {
        const connection = new Connection(this.#target)
        connections.push(connection)
        const { failed, text } = await connection.request()
        if (failed !== undefined) throw new Error(`the request has failed: ${failed}`)
        const identity: ResponderIdentity = JSON.parse(text)
        if (matches(identity)) responders.set(identity.pid, identity)
        else connection.disconnect()
        return responders.size === count
      }, `${count} processes to answer`)
    } finally {
      for (const connection of connections) connection.disconnect()
    }
    return [...responders.values()].sort((a, b) => a.instance.localeCompare(b.instance))
  }

  ctl(...words: string[]): Promise<string> {
    return runForStdout(this.#t, ['ctl', ...words, '--control', this.deploy.path('control')])
  }

  /** Starts two clients: one with a new connection for each request, and one that keeps its own. */
  async startTraffic(where = this.#target): Promise<void> {
    const clients = [new Traffic(where), new Traffic(where, { keepAlive: true })]
    this.#traffic.push(...clients)
    await Promise.all(clients.map((each) => each.next()))
  }

  /** Asserts that no request of these clients has failed. */
  async stopTraffic(): Promise<void> {
    await Promise.all(this.#traffic.map((each) => each.stop()))
    const answers = this.#traffic.flatMap((each) => each.answers)
    const failures = answers.filter(({ failed, status }) => failed !== undefined || status !== 200)
    this.#t.strictSame(failures, [], `none of ${answers.length} requests has failed`)
  }
}
