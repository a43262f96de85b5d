/**
 * Runs a seeded sequence of changes, stops and kills against one copy of an app, under traffic. No
 * step waits for the one before it, so most of them meet a wait, a drain or a start.
 */

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Connection, sendRequest } from '../../support/clients/http.js'
import { isAlive, killAll, letTimePass, waitUntil } from '../../support/harness/processes.js'
import { cliPath, fixture, TestProcess } from '../../support/harness/test-process.js'
import { Random } from '../explore/random.js'

const commandPaths = {
  reload: '/reload',
  'reload --force': '/reload?force=yes',
  upgrade: '/upgrade',
  'upgrade --force': '/upgrade?force=yes',
}

type Action =
  | keyof typeof commandPaths
  | 'stop'
  | 'kill the app'
  | 'kill the oldest parent'
  | 'kill the newest parent'

/** The changes that wait are listed more often. */
const actions: readonly Action[] = [
  ...(['reload', 'reload', 'reload', 'upgrade', 'upgrade', 'upgrade'] as const),
  ...(['reload --force', 'upgrade --force', 'stop', 'kill the app', 'kill the app'] as const),
  ...(['kill the oldest parent', 'kill the newest parent'] as const),
]

const stepCount = 5
const maxPauseMs = 700
const maxRequestMs = 1_500
const probeIntervalMs = 50

export interface SequenceResult {
  readonly steps: string
  readonly copyCount: number
  /** The steps that were taken while the copy was waiting before its drain. */
  readonly stepsInWait: number
  /** The overlap or other failure, with the end of the log. */
  readonly problem: string | undefined
}

export async function runSequence(seed: number): Promise<SequenceResult> {
  const random = new Random(seed, 'overlaps')
  const workerCount = random.pick([0, 0, 2])
  const site = new Site(workerCount)
  const steps = [workerCount > 0 ? 'an app that forks' : 'an app']
  let stepsInWait = 0
  let problem: string | undefined
  try {
    await site.ensureServing()
    for (let count = 0; count < stepCount; count++) {
      const action = random.pick(actions)
      steps.push(action)
      site.sendSlowRequest(random.upTo(maxRequestMs))
      await letTimePass(random.upTo(maxPauseMs))
      if (await site.isInWait()) stepsInWait++
      await site.perform(action)
      if (action === 'stop' || action.endsWith('parent')) await site.ensureServing()
    }
    await site.finish()
  } catch (error) {
    problem = (error as Error).message
  }
  problem = site.readLines('overlap')[0] ?? problem
  const copyCount = new Set(site.readLines('processes').map((line) => line.split(' ')[0])).size
  problem &&= `${problem}\n${site.outputTail}`
  await site.remove()
  return { steps: steps.join(', '), copyCount, stepsInWait, problem }
}

/** A directory with the app, and the servers that run it one after the other. */
class Site {
  readonly #root = mkdtempSync(join(tmpdir(), 'preforkd-'))
  readonly #appSocket = join(this.#root, 'app.sock')
  readonly #controlSocket = join(this.#root, 'control')
  /** The commands and the slow requests. They may fail, but must end. */
  readonly #requests: Promise<unknown>[] = []
  readonly #probeTimer = setInterval(() => void this.#probe(), probeIntervalMs)
  #server: TestProcess | undefined

  constructor(workerCount: number) {
    const options = { root: this.#root, address: this.#appSocket, name: 'ok', workerCount }
    const source = `require(${JSON.stringify(fixture('one-copy-app.cjs'))})(${JSON.stringify(options)})`
    writeFileSync(join(this.#root, 'app.cjs'), source)
  }

  get outputTail(): string {
    return this.#server?.outputTail ?? ''
  }

  /** Waits for an answer. Like a service manager, it starts a server once the last one is gone. */
  async ensureServing(): Promise<void> {
    await waitUntil(async () => {
      if (this.#livePids().length === 0) this.#startServer()
      return (await sendRequest(this.#appSocket)).status === 200 && (await this.#isRunning())
    }, 'a server that answers')
  }

  sendSlowRequest(durationMs: number): void {
    this.#requests.push(sendRequest(this.#appSocket, `/wait?${durationMs}`))
  }

  async isInWait(): Promise<boolean> {
    return (await sendRequest(this.#controlSocket, '/status')).text.includes('"predrain":')
  }

  async perform(action: Action): Promise<void> {
    const appPids = this.readLines('processes').map((line) => Number(line.split(' ')[1]))
    const livePids = this.#livePids()
    const parents = livePids.filter(isParent)
    if (action === 'stop') await this.#post('/stop')
    else if (action === 'kill the app')
      killAll(appPids.filter((pid) => livePids.includes(pid)).slice(-1))
    else if (action === 'kill the oldest parent') await kill(parents.slice(0, 1))
    else if (action === 'kill the newest parent') await kill(parents.slice(-1))
    else this.#requests.push(this.#post(commandPaths[action]))
  }

  /** Checks that the server has recovered, and that a stop leaves no process. */
  async finish(): Promise<void> {
    await Promise.all(this.#requests)
    await this.ensureServing()
    await this.#post('/stop')
    await waitUntil(() => this.#livePids().length === 0, 'the end of the server')
  }

  readLines(name: string): string[] {
    const path = join(this.#root, name)
    return existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : []
  }

  async remove(): Promise<void> {
    clearInterval(this.#probeTimer)
    await waitUntil(() => {
      this.#server?.killAll()
      return this.#livePids().length === 0
    }, 'the end of all processes')
    rmSync(this.#root, { recursive: true, maxRetries: 3 })
  }

  #startServer(): void {
    const flags = ['--control', this.#controlSocket, '--upgrade', 'on', '--reload-check', 'off']
    const env = { PREFORKD_TIME_SCALE: '10' }
    const command = [process.execPath, cliPath, ...flags, 'app.cjs']
    this.#server = new TestProcess(command, { cwd: this.#root, env })
  }

  /** A client that the kid accepts in its wait, or that waits for the successor. */
  async #probe(): Promise<void> {
    const connection = new Connection(this.#appSocket)
    await connection.request('/')
    await connection.disconnect()
  }

  async #isRunning(): Promise<boolean> {
    return (await sendRequest(this.#controlSocket, '/readyz')).status === 200
  }

  async #post(path: string): Promise<void> {
    await sendRequest(this.#controlSocket, { method: 'POST', path })
  }

  #livePids(): number[] {
    return this.#server?.livePids().sort((a, b) => a - b) ?? []
  }
}

function isParent(pid: number): boolean {
  try {
    const title = readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    return title.includes(': parent') || title.includes(cliPath)
  } catch {
    return false
  }
}

async function kill(pids: readonly number[]): Promise<void> {
  killAll(pids)
  await waitUntil(() => !pids.some(isAlive), 'the death of a parent')
}
