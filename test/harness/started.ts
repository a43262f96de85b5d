/** A server, or any other program, in a process of its own: started, heard, signalled, ended, and searched for what it has left. */

import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import type { Place } from '../clients/tcp.js'
import { placeOf } from '../clients/tcp.js'
import { accepts } from './places.js'
import { killAll, offspring, until, withEnvironment, within } from './processes.js'

/** The built command. */
export const command = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))

/** The path of a file under test/fixtures. */
export function fixture(path: string): string {
  return fileURLToPath(new URL(`../fixtures/${path}`, import.meta.url))
}

export interface StartOptions {
  /** Of our environment it has nothing but the path. */
  readonly env?: Readonly<NodeJS.ProcessEnv> | undefined
  readonly cwd?: string | undefined
  /** Runs as this user and group instead of ours. */
  readonly uid?: number
  /** Descriptors that it inherits: their numbers there, and here. `ipc` is the channel of Node.js. */
  readonly inherits?: Readonly<Record<number, number | 'ipc'>>
  /** How long, in milliseconds, each wait for it may take, if that is more than usual. */
  readonly patience?: number
}

/** An exit code, or the signal that ended a process. */
export type Exit = number | NodeJS.Signals | null

/** A line of a server's log. */
export interface LogLine {
  readonly level: number
  readonly msg: string
  readonly time: number
  readonly kid?: number
  readonly [key: string]: unknown
}

export interface Ready extends LogLine {
  readonly addresses: string[]
  readonly kids: number
  readonly pid: number
}

const readyLine = /^ready: /

/** These end with this process. Kids of a parent that is killed are ended by the kernel. */
const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const each of running) each.kill('SIGKILL')
})

export class Started {
  readonly process: ChildProcess
  stdout = ''
  stderr = ''
  /** Undefined as long as its first process runs. */
  exit: Exit | undefined
  /** Settles when nobody is left who could print anything: after an upgrade, when the last parent has ended. */
  readonly ended: Promise<Exit>
  /** Whatever it starts is found again by this value in the environment. */
  readonly #mark = randomUUID()
  readonly #patience: number | undefined
  readonly #parsed = { upTo: 0, lines: [] as LogLine[] }
  #isSilent = false

  /** `words` are the whole command line. */
  constructor([first = '', ...rest]: readonly string[], options: StartOptions = {}) {
    const { env, cwd, uid, inherits = {}, patience } = options
    this.#patience = patience
    const stdio: StdioOptions = ['ignore', 'pipe', 'pipe']
    for (const [there, here] of Object.entries(inherits)) stdio[Number(there)] = here
    // What is passed over is closed in the new process.
    for (let fd = 0; fd < stdio.length; fd++) stdio[fd] ??= 'ignore'
    const whole = { PATH: process.env.PATH, ...env, PREFORKD_TEST_RUN: this.#mark }
    this.process = spawn(first, rest, { stdio, env: whole, cwd, uid, gid: uid })
    running.add(this.process)
    for (const name of ['stdout', 'stderr'] as const) {
      this.process[name]?.setEncoding('utf8').on('data', (text) => {
        this[name] += text
      })
    }
    this.process.once('exit', (code, signal) => {
      running.delete(this.process)
      this.exit = signal ?? code
    })
    this.ended = new Promise((resolve, reject) => {
      this.process.once('error', reject)
      this.process.once('close', (code, signal) => {
        this.#isSilent = true
        resolve(signal ?? code)
      })
    })
    // Whoever waits for a program that cannot be started is told why.
    this.ended.catch((error: Error) => {
      this.stderr += `${error.message}\n`
    })
  }

  get pid(): number {
    return this.process.pid as number
  }

  /** The kids it has now. */
  get kids(): number[] {
    return offspring(this.pid)
  }

  /** The log so far, a record a line; lines that are no JSON are left out. */
  get log(): LogLine[] {
    return [...this.#records()]
  }

  /** The messages of the log that match. */
  lines(pattern: RegExp): string[] {
    return this.#matching(pattern).map(({ msg }) => msg)
  }

  /** Settles once it has logged so many such lines; gives the last of them. */
  async logged(pattern: RegExp, count = 1, limit?: number): Promise<LogLine> {
    const found = () => this.#matching(pattern)[count - 1]
    await this.#until(() => found() !== undefined, `${count} log lines like ${pattern}`, limit)
    return found() as LogLine
  }

  /** The same for a program that has no such log: settles once these words have come so many times. */
  prints(words: string, count = 1): Promise<void> {
    const isSo = () => `${this.stdout}${this.stderr}`.split(words).length > count
    return this.#until(isSo, `${count} times '${words}'`)
  }

  /** Settles once it serves: all the kids it starts with are up. */
  async ready(): Promise<Ready> {
    return (await this.logged(readyLine)) as Ready
  }

  /** The same for a program that does not say so. */
  listens(where: Place | number | string): Promise<void> {
    const place = placeOf(where)
    return this.#until(() => accepts(place), `a listener at ${JSON.stringify(place)}`)
  }

  /** Where it listens, by the first line that says that it is ready. */
  address(listener = 0): Place {
    const ready = this.#records().find(({ msg }) => readyLine.test(msg)) as Ready | undefined
    return placeOf(ready?.addresses[listener] ?? '')
  }

  signal(name: NodeJS.Signals): void {
    this.process.kill(name)
  }

  /** Signals it, and waits for its end. */
  endBy(name: NodeJS.Signals): Promise<Exit> {
    this.signal(name)
    return within(this.ended, `the end by ${name} of:\n${this.lastWords}`, this.#patience)
  }

  /** Whatever of it runs still, whoever its parent is by now. */
  left(): number[] {
    return withEnvironment(`PREFORKD_TEST_RUN=${this.#mark}`)
  }

  /** Kills that, whatever has become of the test. */
  killAll(): void {
    killAll(this.left())
  }

  /** The last that it has printed. */
  get lastWords(): string {
    return `${this.stdout}${this.stderr}`.split('\n').slice(-30).join('\n')
  }

  /** Rejects as soon as nothing can come any more. What it has printed says more about a wait in vain than the wait does. */
  async #until(isSo: () => boolean | Promise<boolean>, what: string, limit = this.#patience) {
    const isOver = async () => {
      const wasSilent = this.#isSilent
      if (await isSo()) return true
      if (wasSilent) throw new Error(`it has ended with ${this.exit}, without ${what}`)
      return false
    }
    await until(isOver, what, limit).catch((error: Error) => {
      throw new Error(`${error.message}:\n${this.lastWords}`)
    })
  }

  #matching(pattern: RegExp): LogLine[] {
    return this.#records().filter(({ msg }) => pattern.test(msg))
  }

  /** Each line is parsed once: a long run has millions. */
  #records(): readonly LogLine[] {
    const upTo = this.stderr.lastIndexOf('\n') + 1
    for (const line of this.stderr.slice(this.#parsed.upTo, upTo).split('\n')) {
      if (line.startsWith('{') && line.endsWith('}')) this.#parsed.lines.push(JSON.parse(line))
    }
    this.#parsed.upTo = upTo
    return this.#parsed.lines
  }
}
