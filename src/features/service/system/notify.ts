/** Sends notifications to the service manager (sd_notify), if it has set NOTIFY_SOCKET. */

import { refuse } from '../../../options/kinds.js'
import { binding } from '../../../system/binding.js'
import { close } from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'

/** The status text is for people, so it is kept short. */
const longestStatus = 256
const statusEvery = 10_000
/** The delay before READY=1 is resent after a failed send. */
const retryAfter = 1_000
/** The longest delay that a Node.js timer accepts. */
const longestTimer = 2_147_483_647

/** Each method sends one message and returns whether it was accepted. None blocks or throws. */
export class Notify {
  /**
   * How often to call `watchdog`: half of the service manager's timeout. Undefined if the watchdog
   * is not enabled for this process.
   */
  readonly watchdogEvery: number | undefined
  /** An abstract socket name begins with a NUL byte. */
  readonly #path: string
  /** Negative until the first message opens the socket. */
  #fd = -1
  #closed = false
  #watching: NodeJS.Timeout | undefined
  #telling: NodeJS.Timeout | undefined
  #retry: NodeJS.Timeout | undefined
  /** The errno name of the last failed send, such as ENOENT. */
  lastFailure = ''

  /** Use `fromEnvironment`. `socket` begins with / or @; `watchdogUsec` is a number of microseconds. */
  constructor(socket: string, watchdogUsec?: string) {
    this.#path = socket.startsWith('@') ? `\0${socket.slice(1)}` : socket
    if (watchdogUsec !== undefined) {
      const half = Math.floor(Number(watchdogUsec) / 2000)
      this.watchdogEvery = Math.min(Math.max(1, half), longestTimer)
    }
  }

  /**
   * Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID, and deletes them from `env`, because kids
   * must not notify on the server's behalf. Returns undefined if there is no service manager, and
   * calls `warn` if it is outside this machine.
   * @throws UsageError that names the variable and its value
   */
  static fromEnvironment(
    env: NodeJS.ProcessEnv,
    pid: number = process.pid,
    warn: (sentence: string) => void = () => {},
  ): Notify | undefined {
    const { NOTIFY_SOCKET: socket, WATCHDOG_USEC: usec, WATCHDOG_PID: watched } = env
    delete env.NOTIFY_SOCKET
    delete env.WATCHDOG_USEC
    delete env.WATCHDOG_PID
    // Empty means unset, as in sd_notify.
    if (socket === undefined || socket === '') return undefined
    // In a virtual machine, a vsock address leads to the host's systemd.
    if (/^vsock(-\w+)?:/.test(socket)) {
      warn(
        `nobody is told that the server is ready: NOTIFY_SOCKET is ${socket}, but preforkd supports only Unix sockets`,
      )
      return undefined
    }
    if (!/^(\/|@.)[^\0]*$/s.test(socket) || Buffer.byteLength(socket) > 107) {
      refuse('NOTIFY_SOCKET', 'an absolute path or @NAME, of at most 107 bytes', socket)
    }
    if (watched !== undefined && !/^\d{1,10}$/.test(watched)) {
      refuse('WATCHDOG_PID', 'a process ID', watched)
    }
    const forUs = watched === undefined || Number(watched) === pid
    if (usec === undefined || !forUs) return new Notify(socket)
    if (!/^(?=.*[1-9])\d{1,16}$/.test(usec)) {
      refuse('WATCHDOG_USEC', 'a positive number of microseconds', usec)
    }
    return new Notify(socket, usec)
  }

  /**
   * Reports that the server is ready, at startup and again after `reloading`. With Type=notify,
   * systemd kills a service whose message is lost. So it is retried until it is accepted or the
   * server's state changes.
   */
  ready(status?: string): boolean {
    clearTimeout(this.#retry)
    const isAccepted = this.#send('READY=1', ...statusLine(status))
    if (!isAccepted && !this.#closed) {
      this.#retry = setTimeout(() => this.ready(status), retryAfter).unref()
    }
    return isAccepted
  }

  /** Reports that a reload has begun. `ready` must follow, even if the reload fails. */
  reloading(): boolean {
    clearTimeout(this.#retry)
    // The service manager accepts only a READY=1 that is later than this monotonic time.
    return this.#send('RELOADING=1', `MONOTONIC_USEC=${process.hrtime.bigint() / 1000n}`)
  }

  /** Reports that the server is stopping. */
  stopping(): boolean {
    clearTimeout(this.#retry)
    return this.#send('STOPPING=1')
  }

  /**
   * Sends a one-line status for people. Long text is truncated, and control characters become
   * spaces.
   */
  status(text: string): boolean {
    return this.#send(...statusLine(text))
  }

  /**
   * Reports that `pid` is now the main process. The service manager then listens only to that
   * process.
   */
  mainPid(pid: number): boolean {
    clearTimeout(this.#retry)
    return this.#send(`MAINPID=${pid}`)
  }

  /** Reports that the event loop is alive. */
  watchdog(): boolean {
    return this.#send('WATCHDOG=1')
  }

  /**
   * Starts sending watchdog pings, if enabled, so that the service manager notices a blocked event
   * loop.
   */
  keepWatch(): void {
    if (this.watchdogEvery === undefined) return
    this.#watching = setInterval(() => this.watchdog(), this.watchdogEvery).unref()
  }

  /** Starts the watchdog pings and periodic status updates. */
  keepTelling(status: () => string): void {
    this.#telling = setInterval(() => this.status(status()), statusEvery)
    this.keepWatch()
  }

  /** Stops all messages. Idempotent. */
  close(): void {
    this.#closed = true
    clearInterval(this.#watching)
    clearInterval(this.#telling)
    clearTimeout(this.#retry)
    if (this.#fd >= 0) close(this.#fd)
    this.#fd = -1
  }

  #send(...lines: string[]): boolean {
    if (this.#closed) return false
    // If no descriptor is free, the next message tries again.
    if (this.#fd < 0) this.#fd = binding.datagramSocket()
    const bytes = Buffer.from(lines.join('\n'))
    const result = this.#fd < 0 ? this.#fd : binding.sendTo(this.#fd, this.#path, bytes)
    if (result < 0) this.lastFailure = errnoName(result)
    return result >= 0
  }
}

function statusLine(text: string | undefined): string[] {
  if (text === undefined) return []
  const line = [...text.slice(0, 2 * longestStatus)].slice(0, longestStatus).join('')
  return [`STATUS=${line.replaceAll(/\p{Cc}/gu, ' ')}`]
}
