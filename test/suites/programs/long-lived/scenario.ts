/** Takes a server whose clients stay connected through growing, shrinking, a reload and a stop. */

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { portOf } from '../../../support/clients/tcp.js'
import { isAlive, letTimePass, waitUntil } from '../../../support/harness/processes.js'
import { cliPath, TestProcess } from '../../../support/harness/test-process.js'
import type { LongLivedServer, RecordClient } from './clients.js'

export type Mode = 'app' | 'handler'

const timeoutMs = 90_000
/** A surplus kid retires within 20 s, and would lose its clients within `leaveTimeout`. */
const shrinkWindowMs = 45_000
const poolFlags = '--start-kids 1 --max-spare 1 --max-kids 8 --leave-timeout 20s --stop-timeout 20s'

export class LongLivedScenario {
  readonly problems: string[] = []
  readonly figures = { sent: 0, saved: 0, grownKids: 0, shrunkKids: 0, reloadMs: 0, stopMs: 0 }
  readonly #server: LongLivedServer
  readonly #journal: string
  readonly #run: TestProcess
  #clients: RecordClient[] = []

  constructor(server: LongLivedServer, mode: Mode, folder: string) {
    const { name, slots, flags = [] } = server
    this.#server = server
    this.#journal = join(folder, `${name}-${mode}-${process.pid}.journal`)
    writeFileSync(this.#journal, '')
    const args = [
      ...['--listen', '127.0.0.1:0', ...poolFlags.split(' '), ...flags],
      // Without this option, an app's pool would not grow for clients that only wait.
      ...['--slots', String(slots)],
      ...(mode === 'app' ? ['app.mjs'] : ['--handler', `./${name}.mjs`]),
    ]
    const env = { PORT: '0', SERVER: name, JOURNAL: this.#journal }
    this.#run = new TestProcess([process.execPath, cliPath, ...args], {
      cwd: folder,
      env,
      timeoutMs,
    })
  }

  async run(): Promise<void> {
    try {
      await this.#run.ready()
      await this.#grow()
      await this.#shrink()
      await this.#reload()
      await this.#stop()
      const failures = this.#run.log.filter(
        ({ level, event }) => level >= 50 || event === 'kid.killed',
      )
      this.problems.push(...failures.map(({ msg }) => msg))
    } catch (error) {
      this.problems.push(`${error}\n${this.#run.outputTail}`)
    } finally {
      this.#keepClients(() => false)
      this.#run.killAll()
      const records = [...this.#readJournal().keys()]
      this.figures.saved = records.filter((record) => /^(quick|slow)/.test(record)).length
      rmSync(this.#journal)
    }
  }

  /** In five steps, so that each new kid gets clients. */
  async #grow(): Promise<void> {
    const { clientCount, connectsPerRecord } = this.#server
    const stepSize = connectsPerRecord ? clientCount : Math.ceil(clientCount / 5)
    while (this.#clients.length < clientCount) {
      this.#addClients(Math.min(stepSize, clientCount - this.#clients.length))
      await this.#sendRecords('while the pool grows')
      await letTimePass(2_000)
    }
    this.figures.grownKids = this.#run.kids.length
    if (this.figures.grownKids < 3) this.problems.push('the pool did not grow')
  }

  /** Half of the clients leave. Of the others, half are quiet and half keep sending. */
  async #shrink(): Promise<void> {
    this.#keepClients((index) => index % 2 === 0)
    const pidsBefore = await this.#sendRecords('before the pool shrinks')
    const activeClients = this.#clients.slice(0, this.#clients.length / 2)
    for (const endsAt = performance.now() + shrinkWindowMs; performance.now() < endsAt; ) {
      await Promise.all([
        this.#sendRecords('while the pool shrinks', activeClients),
        letTimePass(3_000),
      ])
    }
    const pidsAfter = await this.#sendRecords('after the pool has shrunk')
    // Some clients reconnect silently.
    const disturbed = pidsBefore.filter((pid, index) => pid !== pidsAfter[index])
    if (disturbed.length > 0 && !this.#server.connectsPerRecord)
      this.problems.push(
        `shrinking took the kid of ${disturbed.length} of ${pidsBefore.length} clients`,
      )
    this.#keepClients(() => false)
    await waitUntil(() => this.#run.kids.length === 1, 'the pool to shrink to one kid', timeoutMs)
    this.figures.shrunkKids = this.#run.kids.length
  }

  async #reload(): Promise<void> {
    this.figures.reloadMs = await this.#interruptClients('a reload', async () => {
      const oldPids = this.#run.kids
      this.#run.signal('SIGHUP')
      await waitUntil(() => !oldPids.some(isAlive), 'the old kids to exit', timeoutMs)
    })
  }

  async #stop(): Promise<void> {
    this.figures.stopMs = await this.#interruptClients('a stop', async () => {
      const status = await this.#run.signalAndWait('SIGTERM')
      if (status !== 0) this.problems.push(`the stop ended with ${status}`)
    })
  }

  /** Runs `interrupt` while new clients are connected and await slow results. Returns its duration. */
  async #interruptClients(title: string, interrupt: () => Promise<void>): Promise<number> {
    const { clientCount, hasSlowRecords } = this.#server
    this.#keepClients(() => false)
    this.#addClients(clientCount / 2)
    await this.#sendRecords(`before ${title}`, this.#clients, 'quick')
    const records = this.#startRecords(this.#clients, hasSlowRecords ? 'slow' : 'quick')
    if (hasSlowRecords)
      await this.#waitForJournal(
        records.map((record) => `started-${record}`),
        `before ${title}`,
      )
    const startedAt = performance.now()
    await interrupt()
    const durationMs = performance.now() - startedAt
    await this.#waitForDelivery(this.#clients, records, `in ${title}`)
    return durationMs
  }

  #addClients(count: number): void {
    const port = portOf(this.#run.address())
    this.#clients.push(...Array.from({ length: count }, () => this.#server.connect(port)))
  }

  #keepClients(stays: (index: number) => boolean): void {
    for (const [index, client] of this.#clients.entries()) if (!stays(index)) client.close()
    this.#clients = this.#clients.filter((_, index) => stays(index))
  }

  /** Sends a record from each client. Returns the pids of the kids that saved them. */
  #sendRecords(
    when: string,
    clients = this.#clients,
    speed: 'slow' | 'quick' = this.#server.connectsPerRecord ? 'slow' : 'quick',
  ): Promise<number[]> {
    return this.#waitForDelivery(clients, this.#startRecords(clients, speed), when)
  }

  #startRecords(clients: readonly RecordClient[], speed: 'slow' | 'quick'): string[] {
    return clients.map((client) => {
      const record = `${speed}-${++this.figures.sent}`
      client.send(record)
      return record
    })
  }

  async #waitForDelivery(
    clients: readonly RecordClient[],
    records: readonly string[],
    when: string,
  ): Promise<number[]> {
    const pids = await this.#waitForJournal(records, when)
    const areConfirmed = () => records.every((record, index) => clients[index]?.isConfirmed(record))
    await waitUntil(areConfirmed, `the confirmations ${when}`)
    return pids
  }

  async #waitForJournal(records: readonly string[], when: string): Promise<number[]> {
    let pids: number[] = []
    const areSaved = () => {
      const journal = this.#readJournal()
      pids = records.flatMap((record) => journal.get(record) ?? [])
      return pids.length === records.length
    }
    await waitUntil(areSaved, `the records ${when}`, timeoutMs)
    return pids
  }

  /** Maps each saved record to the pid of its kid. */
  #readJournal(): Map<string, number> {
    const lines = readFileSync(this.#journal, 'utf8').matchAll(/^(\S+) (\d+)\n/gm)
    return new Map([...lines].map(([, record = '', pid]) => [record, Number(pid)]))
  }
}
