/** Loads preforkd's native addon and declares its types. Only src/system may use it. */

import { loadAddon } from './addon.js'

/** A value, or a negated errno, such as -11 for EAGAIN. */
export type SyscallResult = number

/** The address of a socket. For a Unix socket, host is '' and port is 0; for others, path is ''. */
export interface SocketName {
  family: 'tcp4' | 'tcp6' | 'unix'
  host: string
  port: number
  path: string
}

/** The opaque result of watchOpen. Invalid after watchClose. */
export interface WatchHandle {
  readonly isWatch: true
}

/** The opaque result of pollEndOpen. */
export interface PollEndHandle {
  readonly isPollEnd: true
}

/**
 * The addon. Each function makes one system call and returns its result or a negated errno. It
 * never retries, and trusts its arguments.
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
  socket(family: 4 | 6 | 1): SyscallResult
  /** Sets an integer socket option. -ENOPROTOOPT if src/native/options.c or the system lacks it. */
  setOption(fd: number, name: string, value: number): SyscallResult
  /** Returns an integer socket option, or -ENOPROTOOPT. */
  getOption(fd: number, name: string): SyscallResult
  /** Copies a socket option's value into the buffer, and returns its size. */
  readOption(fd: number, name: string, buffer: Uint8Array): SyscallResult
  /** `host` is numeric and has no scope. */
  bindTcp(fd: number, host: string, port: number): SyscallResult
  /** Usually -EINPROGRESS, because the descriptor is non-blocking. */
  connectTcp(fd: number, host: string, port: number): SyscallResult
  /** Stops a listening or connected TCP socket. It keeps its port and may listen again. */
  disconnect(fd: number): SyscallResult
  /** Sets SO_LINGER. A negative value restores the default, in which close never blocks. */
  setLinger(fd: number, seconds: number): SyscallResult
  bindUnix(fd: number, path: string): SyscallResult
  /** Succeeds immediately if the listener's backlog has room; otherwise -EAGAIN. */
  connectUnix(fd: number, path: string): SyscallResult
  /** Two connected Unix sockets, close-on-exec and blocking. */
  socketPair(): [number, number] | SyscallResult
  /** A Unix datagram socket, close-on-exec and non-blocking. */
  datagramSocket(): SyscallResult
  /** Sends one datagram. A path that starts with NUL is a Linux abstract name. */
  sendTo(fd: number, path: string, buffer: Uint8Array): SyscallResult
  listen(fd: number, backlog: number): SyscallResult
  getSocketName(fd: number): SocketName | SyscallResult
  getPeerName(fd: number): SocketName | SyscallResult
  /**
   * [pid, uid, gid] of the client of a Unix socket. The pid is 0 if the system does not report it.
   */
  getPeerCredentials(fd: number): [number, number, number] | SyscallResult
  /**
   * Returns the new descriptor, close-on-exec and non-blocking. -EAGAIN (empty backlog),
   * -ECONNABORTED and -EINTR are normal.
   */
  accept(fd: number): SyscallResult
  /** The number of connections in a TCP listener's backlog. Linux only. */
  queueDepth(fd: number): SyscallResult
  /** The capacity of a TCP listener's backlog. Linux only. */
  queueLimit(fd: number): SyscallResult
  /** shutdown(SHUT_WR). -ENOTCONN if the client has disconnected. */
  shutdownWrite(fd: number): SyscallResult
  /** A non-blocking read that does not consume the data. */
  peek(fd: number, buffer: Uint8Array): SyscallResult
  shutdownRead(fd: number): SyscallResult
  /** Stops new clients from connecting to a TCP listener. Linux only. */
  refuseNew(fd: number): SyscallResult
  /** 1 if a handshake is in progress on the listener's port, otherwise 0. Linux only. */
  halfOpen(fd: number): SyscallResult
  /** Polls for POLLIN and POLLRDHUP without blocking, and returns revents. */
  pollIn(fd: number): SyscallResult
  /** Returns [readFd, writeFd], close-on-exec and blocking. */
  pipe(): [number, number] | SyscallResult
  /** Creates an empty memfd, close-on-exec. Linux only. */
  memoryFile(): SyscallResult
  /** Makes a memfd immutable for every process that has it open. Linux only. */
  seal(fd: number): SyscallResult
  /**
   * Maps a part of a file (MAP_SHARED), and never unmaps it. `offset` is a multiple of the page
   * size.
   */
  map(fd: number, size: number, offset: number): ArrayBuffer | SyscallResult
  /**
   * Returns the number of bytes, 0 at the end of file. -EAGAIN if a non-blocking descriptor has
   * nothing to read.
   */
  read(fd: number, buffer: Uint8Array): SyscallResult
  /**
   * Writes the buffer, or its first `length` bytes. Returns the number written, which may be fewer.
   */
  write(fd: number, buffer: Uint8Array, length?: number): SyscallResult
  /**
   * Writes an ASCII string; -EMSGSIZE above 512 bytes. On a pipe the write is atomic, or fails with
   * -EAGAIN.
   */
  writeText(fd: number, text: string): SyscallResult
  /** A write with RWF_NOWAIT. -EOPNOTSUPP for some files, such as terminals. Linux only. */
  writeNoWait(fd: number, buffer: Uint8Array): SyscallResult
  close(fd: number): SyscallResult
  /** Takes an exclusive flock, without waiting. */
  lock(fd: number): SyscallResult
  /**
   * Locks the whole file for writing (1) or reading (0), without waiting. Closing the descriptor
   * releases the lock.
   */
  lockRecord(fd: number, forWriting: 0 | 1): SyscallResult
  /** Takes or releases a write lock that belongs to this process, without waiting. */
  setByteLock(fd: number, offset: bigint, isLocked: boolean): SyscallResult
  getStatusFlags(fd: number): SyscallResult
  setStatusFlags(fd: number, flags: number): SyscallResult
  setCloseOnExec(fd: number): SyscallResult
  keepOnExec(fd: number): SyscallResult
  /** Copies a descriptor, close-on-exec, to the lowest free number that is at least `minFd`. */
  duplicate(fd: number, minFd: number): SyscallResult
  /** Closes `fd` and makes it a close-on-exec copy of `source`. */
  replace(fd: number, source: number): SyscallResult
  /** getsid, which also works for a process that /proc hides. */
  sessionOf(pid: number): SyscallResult
  /**
   * Adds CAP_SETGID to this thread's effective capabilities, or removes it. Returns 1, or 0 if
   * there was nothing to change. Linux only.
   */
  setGroupCapability(on: 0 | 1): SyscallResult
  /** -EFAULT if seccomp filters are supported. Installs none. Linux only. */
  probeSeccomp(): SyscallResult
  /** Linux only. */
  parentDeathSignal(signal: number): SyscallResult
  /** Linux only. */
  forbidDump(): SyscallResult
  exitAtOnce(code: number): never
  /** Calls execve with NUL-terminated strings. Returns only on failure. */
  execute(program: Buffer, argv: Buffer, variables: Buffer): SyscallResult
  /**
   * With vfork, executes the first of `paths` that works, with `fd` as its stdin and stdout. The
   * lists are NUL-terminated strings. Returns a pid, which the caller must reap. Linux only.
   */
  spawnOnSocket(fd: number, paths: Buffer, argv: Buffer, variables: Buffer): SyscallResult
  /** -ENOEXEC if `spawnOnSocket` works here. */
  probeSpawn(): SyscallResult
  /** The soft RLIMIT_NOFILE, which kids inherit; 2^31 - 1 if it is unlimited. */
  descriptorLimit(): number
  /** The memory page size in bytes: nearly always 4 KiB, but 16 or 64 KiB on some ARM systems. */
  pageSize(): number
  /** Changes SCHED_OTHER to SCHED_BATCH for this thread and its future children. Linux only. */
  scheduleAsBatch(): SyscallResult
  /** Returns the free pages of glibc's malloc to the system. */
  trimMalloc(): SyscallResult
  /** Opens a pidfd, close-on-exec. It becomes readable when the process dies. Linux only. */
  pidfdOpen(pid: number): SyscallResult
  pidfdSignal(fd: number, signal: number): SyscallResult
  /**
   * A non-blocking waitid for any child (type 0), a pid (1) or a pidfd (3). Reaps only if `reap` is
   * 1. Returns [pid, code, status] from siginfo_t, 0 if no child has exited, or -ECHILD if there is
   * none. Linux only.
   */
  waitFor(type: 0 | 1 | 3, id: number, reap: 0 | 1): [number, number, number] | SyscallResult
  /**
   * Makes this signal open the Node.js inspector if it comes from the pid `sender`. -ENOENT if
   * Node.js has no SIGUSR1 handler. Linux only.
   */
  inspectAt(signal: number, sender: number): SyscallResult
  ignoreSignal(signal: number): SyscallResult
  /**
   * Makes this signal write the JavaScript stack to `bytes` if it comes from the pid `sender`.
   * Starts a thread. Linux only.
   */
  writeStacksAt(signal: number, sender: number, bytes: Uint8Array): SyscallResult
  /** Creates a timerfd, which becomes readable when it expires. -ENOTSUP except on Linux. */
  timerOpen(): SyscallResult
  /** Arms the timer relative to now, replacing any earlier time. Zero disarms it. */
  timerSet(fd: number, seconds: number, nanoseconds: number): SyscallResult
  /**
   * Waits until one of at most 8 descriptors is readable. Bit i of the result stands for fds[i], so
   * 0 means a timeout. A negative timeout waits forever. Linux only.
   */
  poll(fds: Int32Array, microseconds: number): SyscallResult
  /** Waits for the events. Returns revents, or 0 on timeout. */
  pollFor(fd: number, events: number, milliseconds: number): SyscallResult
  /** Starts writing the record of event-loop.ts into this array. */
  recordEventLoop(numbers: Float64Array): SyscallResult
  /** Counts every libuv request except writes to streams. */
  countLoopRequests(): [requests: number, busyDnsResolvers: number]
  /** Adds V8's near-heap-limit callback. -ENOTSUP if V8 lacks it. */
  watchHeapLimit(): SyscallResult
  /** Lets that callback raise the limit once, by a quarter or `minBytes`, and then call back. */
  reserveHeap(minBytes: number, callback: (reachedLimit: number) => void): SyscallResult
  /** Sets the most that the callback adds. */
  capHeapReserve(maxBytes: number): SyscallResult
  /** Undoes the raise, and allows another. -EINVAL without one. */
  restoreHeapLimit(): SyscallResult
  pollEndOpen(callback: () => void): PollEndHandle | SyscallResult
  pollEndRequest(handle: PollEndHandle): void
  watchOpen(
    fd: number,
    callback: (status: number, events: number) => void,
  ): WatchHandle | SyscallResult
  watchStart(watch: WatchHandle): SyscallResult
  watchStop(watch: WatchHandle): SyscallResult
  watchRef(watch: WatchHandle): SyscallResult
  watchUnref(watch: WatchHandle): SyscallResult
  watchClose(watch: WatchHandle): SyscallResult
}

export const binding: Binding = loadAddon('preforkd')

/**
 * Throws the load error if the addon is missing. Call it before code that would misattribute that
 * error.
 */
export function assertAddonLoaded(): void {
  binding.pageSize()
}

/**
 * Returns the call's result, or `fallback` if the addon did not load. Commands that start no server
 * work without it.
 */
export function withAddonFallback<Value>(call: () => Value, fallback: Value): Value {
  try {
    return call()
  } catch {
    return fallback
  }
}
