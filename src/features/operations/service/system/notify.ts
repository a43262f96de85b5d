/** Sends notifications to the service manager (sd_notify), if it has set NOTIFY_SOCKET. */

import { throwInvalidValue } from '../../../../options/option-kinds.js'
import { binding } from '../../../../system/binding.js'
import { close } from '../../../../system/descriptors.js'
import { errnoName } from '../../../../system/errno.js'

/** The status text is for people, so it is kept short. */
const maxStatusLength = 256
const statusIntervalMs = 10_000
/** The delay before READY=1 is resent after a failed send. */
const retryDelayMs = 1_000
/** The longest delay that a Node.js timer accepts. */
const maxTimerMs = 2_147_483_647

/** Each method sends one message and returns whether it was accepted. None blocks or throws. */
export class ServiceNotifier {
  /**
   * How often to call `notifyWatchdog`: half of the service manager's timeout. Undefined if the
   * watchdog is not enabled for this process.
   */
  readonly watchdogIntervalMs: number | undefined
  /** An abstract socket name begins with a NUL byte. */
  readonly #path: string
  /** Negative until the first message opens the socket. */
  #fd = -1
  #isClosed = false
  #watchdogTimer: NodeJS.Timeout | undefined
  #statusTimer: NodeJS.Timeout | undefined
  #retryTimer: NodeJS.Timeout | undefined
  /** The errno name of the last failed send, such as ENOENT. */
  lastErrno = ''

  /**
   * Use `fromEnvironment`. `socket` begins with / or @; `watchdogUsec` is a number of microseconds.
   */
  constructor(socket: string, watchdogUsec?: string) {
    this.#path = socket.startsWith('@') ? `\0${socket.slice(1)}` : socket
    if (watchdogUsec !== undefined) {
      const halfWatchdogMs = Math.floor(Number(watchdogUsec) / 2000)
      this.watchdogIntervalMs = Math.min(Math.max(1, halfWatchdogMs), maxTimerMs)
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
  ): ServiceNotifier | undefined {
    const { NOTIFY_SOCKET: socket, WATCHDOG_USEC: usec, WATCHDOG_PID: watchdogPid } = env
    delete env.NOTIFY_SOCKET
    delete env.WATCHDOG_USEC
    delete env.WATCHDOG_PID
    // Empty means unset, as in sd_notify.
    if (socket === undefined || socket === '') return undefined
    // In a virtual machine, a vsock address leads to the host's systemd.
    if (/^vsock(-\w+)?:/.test(socket)) {
      warn(
        `cannot report that the server is ready: NOTIFY_SOCKET is ${socket}, but preforkd supports only Unix sockets`,
      )
      return undefined
    }
    if (!/^(\/|@.)[^\0]*$/s.test(socket) || Buffer.byteLength(socket) > 107) {
      throwInvalidValue('NOTIFY_SOCKET', 'an absolute path or @NAME, of at most 107 bytes', socket)
    }
    if (watchdogPid !== undefined && !/^\d{1,10}$/.test(watchdogPid)) {
      throwInvalidValue('WATCHDOG_PID', 'a process ID', watchdogPid)
    }
    const forUs = watchdogPid === undefined || Number(watchdogPid) === pid
    if (usec === undefined || !forUs) return new ServiceNotifier(socket)
    if (!/^(?=.*[1-9])\d{1,16}$/.test(usec)) {
      throwInvalidValue('WATCHDOG_USEC', 'a positive number of microseconds', usec)
    }
    return new ServiceNotifier(socket, usec)
  }

  /**
   * Reports that the server is ready, at startup and again after `notifyReloading`. With
   * Type=notify, systemd kills a service whose message is lost. So it is retried until it is
   * accepted or the server's state changes.
   */
  notifyReady(status?: string): boolean {
    clearTimeout(this.#retryTimer)
    const isAccepted = this.#sendDatagram('READY=1', ...statusLine(status))
    if (!isAccepted && !this.#isClosed) {
      this.#retryTimer = setTimeout(() => this.notifyReady(status), retryDelayMs).unref()
    }
    return isAccepted
  }

  /** Reports that a reload has begun. `notifyReady` must follow, even if the reload fails. */
  notifyReloading(): boolean {
    clearTimeout(this.#retryTimer)
    // The service manager accepts only a READY=1 that is later than this monotonic time.
    return this.#sendDatagram('RELOADING=1', `MONOTONIC_USEC=${process.hrtime.bigint() / 1000n}`)
  }

  /** Reports that the server is stopping. */
  notifyStopping(): boolean {
    clearTimeout(this.#retryTimer)
    return this.#sendDatagram('STOPPING=1')
  }

  /**
   * Sends a one-line status for people. Long text is truncated, and control characters become
   * spaces.
   */
  notifyStatus(text: string): boolean {
    return this.#sendDatagram(...statusLine(text))
  }

  /**
   * Reports that `pid` is now the main process. The service manager then listens only to that
   * process.
   */
  notifyMainPid(pid: number): boolean {
    clearTimeout(this.#retryTimer)
    return this.#sendDatagram(`MAINPID=${pid}`)
  }

  /** Reports that the event loop is alive. */
  notifyWatchdog(): boolean {
    return this.#sendDatagram('WATCHDOG=1')
  }

  /**
   * Starts sending watchdog pings, if enabled, so that the service manager notices a blocked event
   * loop.
   */
  startWatchdog(): void {
    if (this.watchdogIntervalMs === undefined) return
    this.#watchdogTimer = setInterval(() => this.notifyWatchdog(), this.watchdogIntervalMs).unref()
  }

  /** Starts the watchdog pings and periodic status updates. */
  startStatusUpdates(status: () => string): void {
    this.#statusTimer = setInterval(() => this.notifyStatus(status()), statusIntervalMs)
    this.startWatchdog()
  }

  /** Stops all messages. Idempotent. */
  close(): void {
    this.#isClosed = true
    clearInterval(this.#watchdogTimer)
    clearInterval(this.#statusTimer)
    clearTimeout(this.#retryTimer)
    if (this.#fd >= 0) close(this.#fd)
    this.#fd = -1
  }

  #sendDatagram(...lines: string[]): boolean {
    if (this.#isClosed) return false
    // If no descriptor is free, the next message tries again.
    if (this.#fd < 0) this.#fd = binding.datagramSocket()
    const bytes = Buffer.from(lines.join('\n'))
    const result = this.#fd < 0 ? this.#fd : binding.sendTo(this.#fd, this.#path, bytes)
    if (result < 0) this.lastErrno = errnoName(result)
    return result >= 0
  }
}

function statusLine(text: string | undefined): string[] {
  if (text === undefined) return []
  const line = [...text.slice(0, 2 * maxStatusLength)].slice(0, maxStatusLength).join('')
  return [`STATUS=${line.replaceAll(/\p{Cc}/gu, ' ')}`]
}
