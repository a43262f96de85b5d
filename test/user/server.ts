/** A server as its owner runs it: by the command, with signals, and a look at its status. */

import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { StatusCounters } from 'preforkd'
import { now, type Place } from '../clients/http.js'
import { ask } from '../features/admin/asking.js'
import { complaints } from '../harness/complaints.js'
import { descriptorsOf, pass, until, withEnvironment, within } from '../harness/processes.js'
import { kids, type Pool } from './pools.js'
import type { Span } from './spans.js'

const command = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
/** How long, in milliseconds, a step of the server may take. */
const patience = 60_000

/** What it may warn of, since the test causes it. */
const expected = [/^kid \d+ ended (by SIGKILL|with exit code 1)/, /^kid \d+ died: /]

interface Line {
  readonly level: number
  readonly msg: string
  /** When it came, by `now()`. */
  readonly at: number
  readonly addresses?: string[]
}

export class Server {
  /** From when to when each was under way. */
  readonly reloads: Span[] = []
  /** Kids that were killed, and when. */
  readonly killed: { readonly pid: number; readonly at: number }[] = []
  readonly lines: Line[] = []
  readonly journal: string
  readonly #process: ChildProcess
  readonly #mark = `PREFORKD_TEST_USER=${randomUUID()}`
  readonly #control: string
  readonly #ended: Promise<unknown[]>
  readonly #secure: boolean
  /** How many the parent had open when it was up. */
  #descriptors = 0

  constructor({ name, args, secure }: Pool, folder: string) {
    this.journal = join(folder, `${name}.journal`)
    this.#control = join(folder, `${name}.sock`)
    this.#secure = secure
    const [variable = '', value = ''] = this.#mark.split('=')
    const options = [
      '--kids',
      `${kids}`,
      '--log-level',
      process.env.LEVEL ?? 'info',
      '--control',
      this.#control,
    ]
    this.#process = spawn(process.execPath, [command, ...options, ...args], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { PATH: process.env.PATH, JOURNAL: this.journal, [variable]: value },
    })
    this.#ended = once(this.#process, 'close')
    createInterface(this.#process.stderr as NodeJS.ReadableStream).on('line', (line) =>
      this.lines.push({
        ...(line.startsWith('{') ? JSON.parse(line) : { level: 60, msg: line }),
        at: now(),
      }),
    )
  }

  get pid(): number {
    return this.#process.pid as number
  }

  async ready(): Promise<Place> {
    const { addresses = [] } = await this.#said(/^ready: /)
    await ask(this.#control, '/status')
    this.#descriptors = descriptorsOf(this.pid).length
    const port = Number(/:(\d+)$/.exec(addresses[0] ?? '')?.[1])
    return { kind: 'tcp', name: '', host: '127.0.0.1', port, secure: this.#secure }
  }

  async reload(): Promise<void> {
    const from = now()
    this.#process.kill('SIGHUP')
    await this.#said(new RegExp(`^reloaded: generation ${this.reloads.length + 2}`))
    this.reloads.push([from, now()])
  }

  /** Kills one of the kids that are up. */
  async killOne(random: () => number): Promise<void> {
    const { kids } = (await ask(this.#control, '/status')).json
    const up = kids.filter(
      ({ state }: { state: string }) => !['pending', 'killed', 'gone'].includes(state),
    )
    const { pid } = up[Math.floor(random() * up.length)] ?? {}
    if (pid === undefined) return
    this.killed.push({ pid, at: now() })
    try {
      process.kill(pid, 'SIGKILL')
    } catch {
      // It has just left by itself.
      this.killed.pop()
    }
  }

  /** What it has counted, once nobody is served any more and old kids have left; and what is wrong then, a sentence each. */
  async rest(): Promise<{ counters: StatusCounters; wrong: string[] }> {
    const deadline = now() + patience
    for (;;) {
      const status = (await ask(this.#control, '/status')).json
      const { counters, states }: { counters: StatusCounters; states: Record<string, number> } =
        status
      const open = descriptorsOf(this.pid).length
      const rules: readonly [isSo: boolean, sentence: string][] = [
        [counters.held === 0, `${counters.held} connections are held`],
        [states.idle === kids, `not all kids are idle: ${JSON.stringify(states)}`],
        [counters.spawns - counters.deaths === kids, 'kids are missing, or too many'],
        [open <= this.#descriptors, `the parent has ${open} descriptors, not ${this.#descriptors}`],
      ]
      const wrong = rules.filter(([isSo]) => !isSo).map(([, sentence]) => sentence)
      if (wrong.length === 0 || now() > deadline) return { counters, wrong }
      await pass(20)
    }
  }

  /** Stops it; returns what is wrong then, a sentence each. */
  async stop(): Promise<string[]> {
    const wrong: string[] = []
    this.#process.kill('SIGTERM')
    const [code, signal] = await within(this.#ended, 'the server to stop', patience)
    if (code !== 0) wrong.push(`it ended with ${signal ?? code}`)
    const left = () => withEnvironment(this.#mark)
    await until(() => left().length === 0, 'kids to end').catch(() => {})
    if (left().length > 0) wrong.push(`processes are left: ${left()}`)
    if (existsSync(this.#control)) wrong.push('its control socket is left')
    return [...wrong, ...complaints(this.lines, expected).map(({ msg }) => msg)]
  }

  /** Ends whatever is left of it, if the test has failed. */
  end(): void {
    for (const pid of withEnvironment(this.#mark)) process.kill(pid, 'SIGKILL')
  }

  async #said(pattern: RegExp): Promise<Line> {
    const found = () => this.lines.find(({ msg }) => pattern.test(msg))
    const hasEnded = () => this.#process.exitCode !== null || this.#process.signalCode !== null
    await until(() => found() !== undefined || hasEnded(), `${pattern}`, patience)
    const line = found()
    if (line !== undefined) return line
    throw new Error(`it never said ${pattern}: ${this.lines.map(({ msg }) => msg).join(' | ')}`)
  }
}
