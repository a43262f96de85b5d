/**
 * Runs a seeded sequence of changes, stops and kills against one copy of an app, under traffic. Each
 * round begins a change during a slow request. Two random actions then meet its wait, its drain or
 * the start of its successor.
 */

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isKidUp } from '../../../src/features/admin/report/health.js'
import type { ServerReport } from '../../../src/features/admin/report/report.js'
import { Connection, type HttpResult, sendRequest } from '../../support/clients/http.js'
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

const changes = ['reload', 'upgrade'] as const
const actions: readonly Action[] = [
  ...changes,
  'reload --force',
  'upgrade --force',
  'stop',
  'kill the app',
  'kill the oldest parent',
  'kill the newest parent',
]

const roundCount = 2
const maxPauseMs = 500
const maxHoldMs = 1_000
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
    for (let round = 0; round < roundCount; round++) {
      const [change, ...others] = [random.pick(changes), random.pick(actions), random.pick(actions)]
      steps.push([change, ...others].join(' + '))
      await site.settle()
      await site.hold()
      await site.perform(change)
      await waitUntil(() => site.isInWait(), 'the wait')
      const release = letTimePass(random.upTo(maxHoldMs)).then(() => site.release())
      try {
        for (const action of others) {
          await letTimePass(random.upTo(maxPauseMs))
          if (await site.isInWait()) stepsInWait++
          await site.perform(action)
        }
      } finally {
        await release
      }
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
  readonly #gate = join(this.#root, 'gate')
  /** The reloads and upgrades. They may fail, but must end. */
  readonly #changes: Promise<unknown>[] = []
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

  /**
   * Waits until the changes have ended and the app answers. Like a service manager, it starts a
   * server once the last one is gone.
   */
  async settle(): Promise<void> {
    await Promise.all(this.#changes)
    await waitUntil(async () => {
      if (this.#isGone()) this.#startServer()
      return (await sendRequest(this.#appSocket)).status === 200 && (await this.#isAtRest())
    }, 'a server that answers')
  }

  /** Sends a request that the app answers only after `release`. */
  async hold(): Promise<void> {
    const server = this.#server as TestProcess
    const count = server.lines(/^holding/).length
    rmSync(this.#gate, { force: true })
    void sendRequest(this.#appSocket, '/hold')
    await server.logged(/^holding/, count + 1)
  }

  release(): void {
    writeFileSync(this.#gate, '')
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
    else this.#changes.push(this.#post(commandPaths[action]))
  }

  /** Checks that the server has recovered, and that a stop leaves no process. */
  async finish(): Promise<void> {
    await this.settle()
    const { failed, status, text } = await this.#post('/stop')
    if (status !== 200) throw new Error(`the last stop has failed (${failed ?? status}): ${text}`)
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

  async #isAtRest(): Promise<boolean> {
    const { status, text } = await sendRequest(this.#controlSocket, '/status')
    if (status !== 200) return false
    const { phase, reloading, predrain, kids } = JSON.parse(text) as ServerReport
    const isUp = kids.length > 0 && kids.every(isKidUp)
    return phase === 'running' && isUp && !reloading && predrain === undefined
  }

  #post(path: string): Promise<HttpResult> {
    return sendRequest(this.#controlSocket, { method: 'POST', path })
  }

  /** A process that has just been spawned shows no environment yet, and so is no live pid. */
  #isGone(): boolean {
    const child = this.#server?.process
    const isRunning = child?.exitCode === null && child.signalCode === null
    return !isRunning && this.#livePids().length === 0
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
