/**
 * One simulated host: its server, its deployed release, and the requests that it has started to
 * serve.
 */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { waitUntil } from '../../support/harness/processes.js'
import { cliPath, type TestProcess } from '../../support/harness/test-process.js'
import { manifestOf } from './manifests.js'
import { addressAt, type HostName, startAt } from './network.js'

/**
 * Which server a host runs. `pod` is preforkd with the arguments from the manifest in
 * examples/kubernetes.
 */
export type ServerName = 'preforkd' | 'cluster' | 'pod'

const appPath = 'test/suites/outside/app.mjs'
const exampleConfig = 'examples/hosts/preforkd.config.mjs'
const podArgs: string[] = manifestOf('Deployment').spec.template.spec.containers[0].args

const serverArgs: Readonly<Record<ServerName, readonly string[]>> = {
  preforkd: [cliPath, '--config', exampleConfig, '--handler', appPath, '--control', 'off'],
  cluster: ['test/suites/outside/cluster.mjs', '2'],
  pod: [
    cliPath,
    ...podArgs.map((arg) => arg.replace('server.js', 'test/suites/outside/server.mjs')),
  ],
}

export class Host {
  readonly address: ReturnType<typeof addressAt>
  readonly #folder: string
  readonly #argv: readonly string[]
  #server: TestProcess | undefined

  constructor(
    readonly name: HostName,
    readonly kind: ServerName,
    flags: readonly string[],
  ) {
    this.address = addressAt(name, 8000)
    this.#folder = `/run/${name}`
    this.#argv = [process.execPath, ...serverArgs[kind], ...flags]
    mkdirSync(this.#folder)
    writeFileSync(`${this.#folder}/begun`, '')
    this.deploy('old')
  }

  /** Deploys a release, which the next process to start will load. */
  deploy(release: string, blocks = 0): void {
    writeFileSync(`${this.#folder}/release`, JSON.stringify({ release, blocks }))
  }

  async start(): Promise<void> {
    this.#server = startAt(this.name, this.#argv, { HOST_FOLDER: this.#folder })
    await this.#server.waitForOutput('ready: ')
  }

  /** Reloads the server, and resolves when all old kids have exited. */
  async reload(): Promise<void> {
    const oldKids = this.server.kids
    this.server.signal('SIGHUP')
    await waitUntil(
      () => this.server.kids.every((pid) => !oldKids.includes(pid)),
      'the old kids to go',
      60_000,
    )
  }

  get server(): TestProcess {
    if (this.#server === undefined) throw new Error(`${this.name} has no server`)
    return this.#server
  }

  /** The numbers of the requests that a handler on this host has started. */
  startedRequests(): number[] {
    return readFileSync(`${this.#folder}/begun`, 'latin1').split('\n').filter(Boolean).map(Number)
  }
}
