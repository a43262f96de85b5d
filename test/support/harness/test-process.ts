/**
 * Runs a server or any other program as a child process: captures its output, signals it, and finds
 * leftover processes.
 */

import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { type Endpoint, resolveEndpoint } from '../clients/tcp.js'
import { isListening } from './addresses.js'
import { childPids, killAll, pidsWithEnv, waitUntil, withTimeout } from './processes.js'

/** The path of the built CLI. */
export const cliPath = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))

/** The path of a file under test/support/fixtures. */
export function fixture(path: string): string {
  return fileURLToPath(new URL(`../fixtures/${path}`, import.meta.url))
}

export interface StartOptions {
  /** Apart from these, the process inherits only PATH and the time scale. It also gets PREFORKD_TMPDIR. */
  readonly env?: Readonly<NodeJS.ProcessEnv> | undefined
  readonly cwd?: string | undefined
  /** Runs the process with this uid and gid. */
  readonly uid?: number
  /** The fds to inherit: the child's number mapped to ours. `ipc` is the Node.js IPC channel. */
  readonly inherits?: Readonly<Record<number, number | 'ipc'>>
  /** The timeout of each wait for this process, if it needs more than the default. */
  readonly timeoutMs?: number
}

/** An exit code, or the signal that ended a process. */
export type ExitStatus = number | NodeJS.Signals | null

/** A line of a server's log. */
export interface LogLine {
  readonly level: number
  readonly msg: string
  readonly time: number
  readonly kid?: number
  readonly [key: string]: unknown
}

export interface ReadyLogLine extends LogLine {
  readonly addresses: string[]
  readonly kids: number
  readonly pid: number
}

const readyLine = /^ready: /

/** These are killed when this process exits. The kernel then kills the kids of such a parent. */
const runningProcesses = new Set<ChildProcess>()
process.once('exit', () => {
  for (const testProcess of runningProcesses) testProcess.kill('SIGKILL')
})

export class TestProcess {
  readonly process: ChildProcess
  stdout = ''
  stderr = ''
  /** Undefined while the initial process is running. */
  exit: ExitStatus | undefined
  /**
   * Settles when stdout and stderr are closed: after an upgrade, when the last parent has exited.
   */
  readonly ended: Promise<ExitStatus>
  /** A marker in the environment, by which all descendants can be found. */
  readonly #envMarker = randomUUID()
  readonly #timeoutMs: number | undefined
  readonly #parsedLog = { upTo: 0, lines: [] as LogLine[] }
  #isOutputClosed = false

  /** The first argument is the whole command line. */
  constructor([first = '', ...rest]: readonly string[], options: StartOptions = {}) {
    const { env, cwd, uid, inherits = {}, timeoutMs } = options
    this.#timeoutMs = timeoutMs
    const stdio: StdioOptions = ['ignore', 'pipe', 'pipe']
    for (const [childFd, ownFd] of Object.entries(inherits)) stdio[Number(childFd)] = ownFd
    // Gaps in the fd numbers are closed in the child.
    for (let fd = 0; fd < stdio.length; fd++) stdio[fd] ??= 'ignore'
    // Only processes with the same runtime directory may find each other's control sockets.
    const PREFORKD_TMPDIR = env?.XDG_RUNTIME_DIR ?? '/nonexistent'
    const fullEnv = {
      PATH: process.env.PATH,
      PREFORKD_TMPDIR,
      PREFORKD_TIME_SCALE: process.env.PREFORKD_TIME_SCALE,
      NODE_OPTIONS: process.env.TEST_NODE_OPTIONS,
      ...env,
      PREFORKD_TEST_RUN: this.#envMarker,
    }
    this.process = spawn(first, rest, { stdio, env: fullEnv, cwd, uid, gid: uid })
    runningProcesses.add(this.process)
    for (const name of ['stdout', 'stderr'] as const) {
      this.process[name]?.setEncoding('utf8').on('data', (text) => {
        this[name] += text
      })
    }
    this.process.once('exit', (code, signal) => {
      runningProcesses.delete(this.process)
      this.exit = signal ?? code
    })
    this.ended = new Promise((resolve, reject) => {
      this.process.once('error', reject)
      this.process.once('close', (code, signal) => {
        this.#isOutputClosed = true
        resolve(signal ?? code)
      })
    })
    // Put a spawn error into stderr, so that a waiting test shows it.
    this.ended.catch((error: Error) => {
      this.stderr += `${error.message}\n`
    })
  }

  get pid(): number {
    return this.process.pid as number
  }

  /** The pids of the current child processes. */
  get kids(): number[] {
    return childPids(this.pid)
  }

  /** The parsed log so far. Lines that are not JSON are skipped. */
  get log(): LogLine[] {
    return [...this.#logRecords()]
  }

  /** The log messages that match. */
  lines(pattern: RegExp): string[] {
    return this.#matchingLogLines(pattern).map(({ msg }) => msg)
  }

  /** Waits until `count` log lines match. Returns the last of them. */
  async logged(pattern: RegExp, count = 1, timeoutMs?: number): Promise<LogLine> {
    const findLine = () => this.#matchingLogLines(pattern)[count - 1]
    await this.#pollUntil(
      () => findLine() !== undefined,
      `${count} log lines like ${pattern}`,
      timeoutMs,
    )
    return findLine() as LogLine
  }

  /** For a program without a JSON log: waits until `text` has been printed `count` times. */
  waitForOutput(text: string, count = 1): Promise<void> {
    const condition = () => `${this.stdout}${this.stderr}`.split(text).length > count
    return this.#pollUntil(condition, `${count} times '${text}'`)
  }

  /** Waits for the `ready` log line, when all initial kids are up. */
  async ready(): Promise<ReadyLogLine> {
    return (await this.logged(readyLine)) as ReadyLogLine
  }

  /** For a program that logs no `ready` line: waits until it accepts connections. */
  waitUntilListening(target: Endpoint | number | string): Promise<void> {
    const endpoint = resolveEndpoint(target)
    return this.#pollUntil(() => isListening(endpoint), `a listener at ${JSON.stringify(endpoint)}`)
  }

  /** A listener's address, from the first `ready` log line. */
  address(listener = 0): Endpoint {
    const readyRecord = this.#logRecords().find(({ msg }) => readyLine.test(msg)) as
      | ReadyLogLine
      | undefined
    return resolveEndpoint(readyRecord?.addresses[listener] ?? '')
  }

  signal(name: NodeJS.Signals): void {
    this.process.kill(name)
  }

  /** Sends a signal, and waits for the exit. */
  signalAndWait(name: NodeJS.Signals): Promise<ExitStatus> {
    this.signal(name)
    return withTimeout(this.ended, `the end by ${name} of:\n${this.outputTail}`, this.#timeoutMs)
  }

  /**
   * The pids of the process and all its descendants that are still alive, even if they were
   * reparented.
   */
  livePids(): number[] {
    return pidsWithEnv(`PREFORKD_TEST_RUN=${this.#envMarker}`)
  }

  /** Kills all those processes, whatever the test's result. */
  killAll(): void {
    killAll(this.livePids())
    // Without /proc, that list is empty.
    if (this.process.pid !== undefined) this.process.kill('SIGKILL')
  }

  /** The last 30 lines of output. */
  get outputTail(): string {
    return `${this.stdout}${this.stderr}`.split('\n').slice(-30).join('\n')
  }

  /**
   * Polls for a condition, and rejects as soon as the output has closed. The error includes the
   * last output, which explains a timeout best.
   */
  async #pollUntil(
    condition: () => boolean | Promise<boolean>,
    description: string,
    timeoutMs = this.#timeoutMs,
  ) {
    const isOver = async () => {
      const wasOutputClosed = this.#isOutputClosed
      if (await condition()) return true
      if (wasOutputClosed) throw new Error(`it has ended with ${this.exit}, without ${description}`)
      return false
    }
    await waitUntil(isOver, description, timeoutMs).catch((error: Error) => {
      throw new Error(`${error.message}:\n${this.outputTail}`)
    })
  }

  #matchingLogLines(pattern: RegExp): LogLine[] {
    return this.#logRecords().filter(({ msg }) => pattern.test(msg))
  }

  /** Parses each line only once, because a long run has millions. */
  #logRecords(): readonly LogLine[] {
    const upTo = this.stderr.lastIndexOf('\n') + 1
    for (const line of this.stderr.slice(this.#parsedLog.upTo, upTo).split('\n')) {
      if (line.startsWith('{') && line.endsWith('}')) this.#parsedLog.lines.push(JSON.parse(line))
    }
    this.#parsedLog.upTo = upTo
    return this.#parsedLog.lines
  }
}
