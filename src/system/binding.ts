/** preforkd's own addon and its types. Only src/system may use it. */

import { loadAddon } from './addon.js'

/** A value, or a negated errno, such as -11 for EAGAIN. */
export type Result = number

/** The address of a socket. For a Unix socket, host is '' and port is 0; for others, path is ''. */
export interface SocketName {
  family: 'tcp4' | 'tcp6' | 'unix'
  host: string
  port: number
  path: string
}

/** The result of watchOpen. Only to be passed to the other watch functions, and to none after watchClose. */
export interface WatchHandle {
  readonly isWatch: true
}

/**
 * The addon. Each function makes one system call and returns its result or a negated errno. It retries nothing and trusts
 * its arguments.
 */
export interface Binding {
  readonly O_NONBLOCK: number
  readonly POLLIN: number
  readonly POLLOUT: number
  readonly POLLERR: number
  readonly POLLHUP: number
  readonly POLLNVAL: number
  /** 0 if the system has no such event. */
  readonly POLLRDHUP: number
  readonly SOCK_STREAM: number
  readonly SOCK_DGRAM: number
  /** Opens a stream socket, close-on-exec and non-blocking. 4 is IPv4, 6 is IPv6, 1 is Unix. */
  socket(family: 4 | 6 | 1): Result
  /** Sets an option that is a number. -ENOPROTOOPT if src/native/options.c or the system does not know the name. */
  setOption(fd: number, name: string, value: number): Result
  /** Returns an option that is a number. -ENOPROTOOPT as above. */
  getOption(fd: number, name: string): Result
  /** Reads the bytes of an option, and returns how many there were. */
  readOption(fd: number, name: string, buffer: Uint8Array): Result
  /** `host` is numeric and has no scope. */
  bindTcp(fd: number, host: string, port: number): Result
  /** Usually -EINPROGRESS, because the descriptor is non-blocking. */
  connectTcp(fd: number, host: string, port: number): Result
  /** Ends what a TCP socket does, listening or connected. It keeps its port and may listen again. */
  disconnect(fd: number): Result
  /** Negative seconds: close never waits, as usual. */
  setLinger(fd: number, seconds: number): Result
  bindUnix(fd: number, path: string): Result
  /** Done at once if the listener has room in its backlog; otherwise -EAGAIN. */
  connectUnix(fd: number, path: string): Result
  /** Two connected Unix sockets, close-on-exec and blocking. Linux and BSD only. */
  socketPair(): [number, number] | Result
  /** A Unix datagram socket, close-on-exec and non-blocking. */
  datagramSocket(): Result
  /** Sends one datagram. A path that begins with a zero byte is an abstract name of Linux. */
  sendTo(fd: number, path: string, buffer: Uint8Array): Result
  listen(fd: number, backlog: number): Result
  getSocketName(fd: number): SocketName | Result
  getPeerName(fd: number): SocketName | Result
  /** [pid, uid, gid] of the client of a Unix socket. The pid is 0 if the system does not report it. */
  getPeerCredentials(fd: number): [number, number, number] | Result
  /**
   * Returns the new descriptor, close-on-exec and non-blocking. -EAGAIN (no connection waits), -ECONNABORTED and -EINTR are
   * normal.
   */
  accept(fd: number): Result
  /** How many connections wait in a TCP listener's backlog. Linux only. */
  queueDepth(fd: number): Result
  /** The largest number of connections in a TCP listener's backlog. Linux only. */
  queueLimit(fd: number): Result
  /** Ends our side of a connection. -ENOTCONN if the client has gone. */
  shutdownWrite(fd: number): Result
  /** As `read`, but the bytes stay for whoever reads the socket next. Never waits. */
  peek(fd: number, buffer: Uint8Array): Result
  shutdownRead(fd: number): Result
  /** The kernel ignores new clients of a TCP listener from now on, as if they had not come. Linux only. */
  refuseNew(fd: number): Result
  /** 1 if a client of a TCP listener, or of another with its port, is within its handshake; otherwise 0. Linux only. */
  halfOpen(fd: number): Result
  /** The events of a poll for POLLIN and POLLRDHUP, without waiting. */
  pollIn(fd: number): Result
  /** Returns [readFd, writeFd], close-on-exec and blocking. */
  pipe(): [number, number] | Result
  /** Opens an empty file that lies in memory and has no name, close-on-exec. Linux only. */
  memoryFile(): Result
  /** Nobody can change a file of `memoryFile` any more, whoever has it open. Linux only. */
  seal(fd: number): Result
  /** A part of a file as memory that is the file, until the process ends. `offset` is a multiple of the page size. */
  map(fd: number, size: number, offset: number): ArrayBuffer | Result
  /** Returns the number of bytes, 0 at the end of file. -EAGAIN if a non-blocking descriptor has nothing to read. */
  read(fd: number, buffer: Uint8Array): Result
  /** Writes the first bytes of a buffer, or all. Returns how many were written, which may be fewer. */
  write(fd: number, buffer: Uint8Array, length?: number): Result
  /** The text is ASCII; -EMSGSIZE if it is longer than 512 bytes. A pipe takes it whole or, with -EAGAIN, not at all. */
  writeText(fd: number, text: string): Result
  close(fd: number): Result
  /** Takes an exclusive flock, without waiting. */
  lock(fd: number): Result
  /** Locks the whole file for writing (1) or reading (0), without waiting. Closing the descriptor releases the lock. */
  lockRecord(fd: number, forWriting: 0 | 1): Result
  getStatusFlags(fd: number): Result
  setStatusFlags(fd: number, flags: number): Result
  setCloseOnExec(fd: number): Result
  keepOnExec(fd: number): Result
  /** Copies a descriptor, close-on-exec, to the lowest free number from `least` on. */
  duplicate(fd: number, least: number): Result
  /** Makes `fd` a copy of `by`, close-on-exec. What it was is closed. */
  replace(fd: number, by: number): Result
  /** Linux only. */
  parentDeathSignal(signal: number): Result
  /** Linux only. */
  forbidDump(): Result
  exitAtOnce(code: number): never
  /** Turns this process into another program. Each text ends with NUL. Returns only a negated errno. */
  execute(program: Buffer, words: Buffer, variables: Buffer): Result
  /** How many descriptors this process and each of its kids may have open; 2^31 - 1 if there is no limit. */
  descriptorLimit(): number
  /** The size of a page of memory in bytes. Some systems on ARM have 16 or 64 KiB, nearly all others 4. */
  pageSize(): number
  /**
   * Sets SCHED_BATCH for this thread and for processes it starts from now on, unless it has another policy than the normal one.
   * Linux only.
   */
  scheduleAsBatch(): Result
  /** Returns a descriptor of a process, close-on-exec. It is readable once the process is dead. Linux only. */
  pidfdOpen(pid: number): Result
  pidfdSignal(fd: number, signal: number): Result
  /**
   * Asks for the end of a child without waiting: of any (type 0), of a pid (1) or of a pidfd (3). Reaps it only if `reap` is
   * 1. Returns [pid, code, status] as in siginfo_t, or 0 if none has ended. -ECHILD if there is no such child. Linux only.
   */
  waitFor(type: 0 | 1 | 3, id: number, reap: 0 | 1): [number, number, number] | Result
  /**
   * From now on this signal opens the inspector of Node.js, if the process `sender` sends it. -ENOENT if Node.js would
   * not open it at SIGUSR1. Linux only.
   */
  inspectAt(signal: number, sender: number): Result
  ignoreSignal(signal: number): Result
  /** Returns the descriptor of a timer. It is readable once the time is over. -ENOTSUP except on Linux. */
  timerOpen(): Result
  /** Sets the timer from now, instead of the time before. No time at all stops it. */
  timerSet(fd: number, seconds: number, nanoseconds: number): Result
  /**
   * Waits until one of at most 8 descriptors is readable. Bit i of the result stands for fds[i]. 0 when the time is over.
   * Negative: no time limit. Linux only.
   */
  poll(fds: Int32Array, microseconds: number): Result
  /** Waits for these events, for at most this long. Returns the events, or 0 when the time is over. */
  pollFor(fd: number, events: number, milliseconds: number): Result
  /** Keeps the record of event-loop.ts in these numbers from now on. An addon of an earlier release lacks it. */
  recordEventLoop?(numbers: Float64Array): Result
  watchOpen(fd: number, callback: (status: number, events: number) => void): WatchHandle | Result
  watchStart(watch: WatchHandle): Result
  watchStop(watch: WatchHandle): Result
  watchRef(watch: WatchHandle): Result
  watchUnref(watch: WatchHandle): Result
  watchClose(watch: WatchHandle): Result
}

export const binding: Binding = loadAddon('preforkd')

/** If the addon did not load, throws the loader's error now. Call it before code that would misunderstand the error. */
export function ensureLoaded(): void {
  binding.pageSize()
}

/** What a call returns, or `otherwise` if the addon did not load: commands that start no server do without it. */
export function orWithout<Value>(call: () => Value, otherwise: Value): Value {
  try {
    return call()
  } catch {
    return otherwise
  }
}
