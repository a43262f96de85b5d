/** A server as an operator runs it: through the CLI, with signals and status requests. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ServerStatus, StatusCounters } from 'preforkd'
import { type Endpoint, now, sendRequest } from '../../support/clients/http.js'
import { portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import {
  checkCounters,
  failedChecks,
  findUnreaped,
  pollUntilEmpty,
  stopAndCheck,
} from '../../support/harness/final-checks.js'
import { listOpenFds } from '../../support/harness/processes.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { kidsPerPool, type Pool } from './pools.js'
import type { Span } from './spans.js'

/** The timeout for each operation on the server. */
const operationTimeoutMs = 60_000

/** The warnings that the test itself causes. */
const expectedWarnings = [/^kid \d+ ended (by SIGKILL|with exit code 1)/, /^kid \d+ died: /]
/** If the test causes this many deaths, the server may rightly report a crash loop. */
const minDeathsInCrashLoop = 3
const crashLoopWarning = /^kids misbehave or die as soon as they are up: replacing them/

export class Server {
  /** The start and end of each reload. */
  readonly reloads: Span[] = []
  /** Kids that were killed, and when. */
  readonly killed: { readonly pid: number; readonly at: number }[] = []
  readonly journal: string
  readonly #process: TestProcess
  readonly #controlPath: string
  readonly #secure: boolean
  /** How many fds the parent had open when it was ready. */
  #fdCountAtReady = 0

  constructor({ name, args, secure }: Pool, folder: string) {
    this.journal = join(folder, `${name}.journal`)
    this.#controlPath = join(folder, `${name}.sock`)
    this.#secure = secure
    const level = process.env.LEVEL ?? 'info'
    const options = [
      '--kids',
      `${kidsPerPool}`,
      '--log-level',
      level,
      '--control',
      this.#controlPath,
    ]
    const env = { JOURNAL: this.journal }
    this.#process = new TestProcess([process.execPath, cliPath, ...options, ...args], {
      env,
      timeoutMs: operationTimeoutMs,
    })
  }

  get pid(): number {
    return this.#process.pid
  }

  /** The server's log, with times converted to the clock of `now()`. */
  get lines(): { readonly msg: string; readonly at: number }[] {
    const clockOffsetMs = Date.now() - now()
    return this.#process.log.map(({ msg, time }) => ({ msg, at: time - clockOffsetMs }))
  }

  async ready(): Promise<Endpoint> {
    await this.#process.ready()
    await this.#status()
    this.#fdCountAtReady = listOpenFds(this.pid).length
    return { ...resolveEndpoint(portOf(this.#process.address())), secure: this.#secure }
  }

  async reload(): Promise<void> {
    const startedAt = now()
    this.#process.signal('SIGHUP')
    await this.#process.logged(new RegExp(`^reloaded: generation ${this.reloads.length + 2}`))
    this.reloads.push([startedAt, now()])
  }

  /** Kills one of the kids that are up. */
  async killOne(random: () => number): Promise<void> {
    const { kids } = await this.#status()
    const liveKids = kids.filter(({ state }) => !['pending', 'killed', 'gone'].includes(state))
    const { pid } = liveKids[Math.floor(random() * liveKids.length)] ?? {}
    if (pid === undefined) return
    this.killed.push({ pid, at: now() })
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // The kid has just exited by itself.
      this.killed.pop()
    }
  }

  /**
   * Waits until no client is being served and old kids have exited. Returns the counters, and a
   * message per problem.
   */
  async waitUntilIdle(): Promise<{ counters: StatusCounters; wrong: string[] }> {
    const findProblems = async () => {
      const { counters, states } = await this.#status()
      const openFdCount = listOpenFds(this.pid).length
      const ownProblems = failedChecks([
        [states.idle === kidsPerPool, `not all kids are idle: ${JSON.stringify(states)}`],
        [counters.spawns - counters.deaths === kidsPerPool, 'kids are missing, or too many'],
        [
          openFdCount <= this.#fdCountAtReady,
          `the parent has ${openFdCount} descriptors, not ${this.#fdCountAtReady}`,
        ],
      ])
      return [...checkCounters(counters), ...ownProblems]
    }
    const problems = [
      ...(await pollUntilEmpty(findProblems, operationTimeoutMs)),
      ...(await findUnreaped(this.pid)),
    ]
    return { counters: (await this.#status()).counters, wrong: problems }
  }

  /** Stops the server. Returns a message per problem. */
  async stop(causedDeaths: number): Promise<string[]> {
    const loopWarnings = causedDeaths >= minDeathsInCrashLoop ? [crashLoopWarning] : []
    const problems = await stopAndCheck(this.#process, [...expectedWarnings, ...loopWarnings])
    if (existsSync(this.#controlPath)) problems.push('its control socket is left')
    const nonJsonLines = this.#process.stderr.split('\n').filter((line) => /^[^{]/.test(line))
    return [...problems, ...nonJsonLines]
  }

  /** Kills any remaining processes, in case the test has failed. */
  end(): void {
    this.#process.killAll()
  }

  async #status(): Promise<ServerStatus> {
    const controlEndpoint = resolveEndpoint(`unix:${this.#controlPath}`)
    const { failed, text } = await sendRequest(controlEndpoint, {
      path: '/status',
      timeout: operationTimeoutMs,
    })
    if (failed !== undefined) throw new Error(`it gives no status: ${failed}`)
    return JSON.parse(text)
  }
}
