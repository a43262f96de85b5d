/** A server as an operator runs it: through the CLI, with signals and status requests. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ServerStatus, StatusCounters } from 'preforkd'
import { ask, now, type Place } from '../clients/http.js'
import { placeOf, portOf } from '../clients/tcp.js'
import {
  broken,
  lasting,
  unreaped,
  wrongWithCounters,
  wrongWithStop,
} from '../harness/at-the-end.js'
import { descriptorsOf } from '../harness/processes.js'
import { command, Started } from '../harness/started.js'
import { kids, type Pool } from './pools.js'
import type { Span } from './spans.js'

/** The timeout for each operation on the server. */
const patience = 60_000

/** The warnings that the test itself causes. */
const expected = [/^kid \d+ ended (by SIGKILL|with exit code 1)/, /^kid \d+ died: /]

export class Server {
  /** The start and end of each reload. */
  readonly reloads: Span[] = []
  /** Kids that were killed, and when. */
  readonly killed: { readonly pid: number; readonly at: number }[] = []
  readonly journal: string
  readonly #started: Started
  readonly #control: string
  readonly #secure: boolean
  /** How many fds the parent had open when it was ready. */
  #descriptors = 0

  constructor({ name, args, secure }: Pool, folder: string) {
    this.journal = join(folder, `${name}.journal`)
    this.#control = join(folder, `${name}.sock`)
    this.#secure = secure
    const level = process.env.LEVEL ?? 'info'
    const options = ['--kids', `${kids}`, '--log-level', level, '--control', this.#control]
    const env = { JOURNAL: this.journal }
    this.#started = new Started([process.execPath, command, ...options, ...args], { env, patience })
  }

  get pid(): number {
    return this.#started.pid
  }

  /** The server's log, with times converted to the clock of `now()`. */
  get lines(): { readonly msg: string; readonly at: number }[] {
    const ahead = Date.now() - now()
    return this.#started.log.map(({ msg, time }) => ({ msg, at: time - ahead }))
  }

  async ready(): Promise<Place> {
    await this.#started.ready()
    await this.#status()
    this.#descriptors = descriptorsOf(this.pid).length
    return { ...placeOf(portOf(this.#started.address())), secure: this.#secure }
  }

  async reload(): Promise<void> {
    const from = now()
    this.#started.signal('SIGHUP')
    await this.#started.logged(new RegExp(`^reloaded: generation ${this.reloads.length + 2}`))
    this.reloads.push([from, now()])
  }

  /** Kills one of the kids that are up. */
  async killOne(random: () => number): Promise<void> {
    const { kids } = await this.#status()
    const up = kids.filter(({ state }) => !['pending', 'killed', 'gone'].includes(state))
    const { pid } = up[Math.floor(random() * up.length)] ?? {}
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
  async rest(): Promise<{ counters: StatusCounters; wrong: string[] }> {
    const unrest = async () => {
      const { counters, states } = await this.#status()
      const open = descriptorsOf(this.pid).length
      const own = broken([
        [states.idle === kids, `not all kids are idle: ${JSON.stringify(states)}`],
        [counters.spawns - counters.deaths === kids, 'kids are missing, or too many'],
        [open <= this.#descriptors, `the parent has ${open} descriptors, not ${this.#descriptors}`],
      ])
      return [...wrongWithCounters(counters), ...own]
    }
    const wrong = [...(await lasting(unrest, patience)), ...(await unreaped(this.pid))]
    return { counters: (await this.#status()).counters, wrong }
  }

  /** Stops the server. Returns a message per problem. */
  async stop(): Promise<string[]> {
    const wrong = await wrongWithStop(this.#started, expected)
    if (existsSync(this.#control)) wrong.push('its control socket is left')
    const besideLog = this.#started.stderr.split('\n').filter((line) => /^[^{]/.test(line))
    return [...wrong, ...besideLog]
  }

  /** Kills any remaining processes, in case the test has failed. */
  end(): void {
    this.#started.killAll()
  }

  async #status(): Promise<ServerStatus> {
    const control = placeOf(`unix:${this.#control}`)
    const { failed, text } = await ask(control, { path: '/status', timeout: patience })
    if (failed !== undefined) throw new Error(`it gives no status: ${failed}`)
    return JSON.parse(text)
  }
}
