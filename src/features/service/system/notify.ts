/** Messages to the service manager (sd_notify). Used by the parent if a service manager asks for them. */

import { refuse } from '../../../options/kinds.js'
import { binding } from '../../../system/binding.js'
import { close } from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'

/** The longest status text, in characters. People read it. */
const longestStatus = 256
/** How often, in milliseconds, to tell the status. */
const statusEvery = 10_000
/** How soon, in milliseconds, to say again that the server is ready, if nobody has accepted it. */
const retryAfter = 1_000
/** The longest time that a timer accepts, in milliseconds. */
const longestTimer = 2_147_483_647

/** Each method sends one message and returns whether it was accepted. It never waits or throws. */
export class Notify {
  /**
   * How often to call `watchdog`, in milliseconds: half of what the service manager allows. undefined if it does not watch
   * this process.
   */
  readonly watchdogEvery: number | undefined
  /** An abstract name begins with a zero byte. */
  readonly #path: string
  /** Negative before the first message. */
  #fd = -1
  #closed = false
  #watching: NodeJS.Timeout | undefined
  #telling: NodeJS.Timeout | undefined
  #retry: NodeJS.Timeout | undefined
  /** Why the last message that was not accepted was not, such as ENOENT. */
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
   * Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID, and removes them from `env`, because kids must not speak for the
   * server. Returns undefined if there is no service manager to tell, and `warn`s if it listens outside this machine.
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
    // Empty means the same as not set, as for sd_notify.
    if (socket === undefined || socket === '') return undefined
    // In a virtual machine, this is the systemd of the host.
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
   * The server is ready: at the start, and again after `reloading`. With systemd's Type=notify, a service whose message is lost
   * is killed. So it is repeated until it is accepted, or until the server does something else.
   */
  ready(status?: string): boolean {
    clearTimeout(this.#retry)
    const isAccepted = this.#send('READY=1', ...statusLine(status))
    if (!isAccepted && !this.#closed) {
      this.#retry = setTimeout(() => this.ready(status), retryAfter).unref()
    }
    return isAccepted
  }

  /** The server begins to reload. `ready` must follow, even if the reload fails. */
  reloading(): boolean {
    clearTimeout(this.#retry)
    // The service manager accepts only a `ready` that comes after this time of its own clock.
    return this.#send('RELOADING=1', `MONOTONIC_USEC=${process.hrtime.bigint() / 1000n}`)
  }

  /** The server begins to stop. */
  stopping(): boolean {
    clearTimeout(this.#retry)
    return this.#send('STOPPING=1')
  }

  /** Sends one line for people. A longer one is cut, and control characters become spaces. */
  status(text: string): boolean {
    return this.#send(...statusLine(text))
  }

  /** Another process is now the server. From now on the service manager listens to that one. */
  mainPid(pid: number): boolean {
    clearTimeout(this.#retry)
    return this.#send(`MAINPID=${pid}`)
  }

  /** The main event loop is running. */
  watchdog(): boolean {
    return this.#send('WATCHDOG=1')
  }

  /** Tells that from now on, if the service manager watches this process. Then it notices if the loop is stuck. */
  keepWatch(): void {
    if (this.watchdogEvery === undefined) return
    this.#watching = setInterval(() => this.watchdog(), this.watchdogEvery).unref()
  }

  /** Does that, and tells the status now and then. */
  keepTelling(status: () => string): void {
    this.#telling = setInterval(() => this.status(status()), statusEvery)
    this.keepWatch()
  }

  /** Sends nothing more. May be called again. */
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
    // If there was no free descriptor, try again at the next message.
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
