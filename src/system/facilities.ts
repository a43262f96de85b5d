/**
 * Probes the optional facilities of the kernel, each at most once per process and only when it is
 * needed. Other modules ask here before they choose a fallback.
 *
 * A call that succeeds proves nothing: sandboxes and emulators answer many calls with zeros, or
 * ignore them. So each probe checks for a result that only a working facility gives.
 */

import { readFileSync } from 'node:fs'
import { binding } from './binding.js'
import { errnoName, negatedErrno } from './errno.js'
import { hasTcpInfo } from './tcp-info.js'

/**
 * Undefined if the probe could not run, because the process is short of descriptors or memory, or
 * may not open the kind of socket that the probe needs.
 */
type ProbeResult = boolean | undefined

/** Errors that mean a temporary shortage, not a missing facility. */
const shortageErrnos = ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS']

/** A real-time signal that neither Node.js nor preforkd handles. */
const unusedSignal = 59

const facilityProbes = {
  /** Includes a listener's backlog length. gVisor returns zeros, and qemu only 4 bytes. */
  tcpInfo: () => probeTcpSocket(hasTcpInfo),
  /** See `refuse_new` in sockets.c. gVisor ignores every filter, so it accepts an invalid one. */
  socketFilter: () =>
    probeTcpSocket(
      (fd) => binding.setOption(fd, 'SO_ATTACH_FILTER', 0) < 0 && binding.refuseNew(fd) === 0,
    ),
  ipv6: () => probeDescriptor(binding.socket(6)),
  /** An unconnected socket has no peer, but gVisor always returns the caller's credentials. */
  peerCredentials: () =>
    probeDescriptor(binding.socket(1), (fd) => {
      const credentials = binding.getPeerCredentials(fd)
      if (credentials === negatedErrno('ENOTSUP')) return false
      return typeof credentials === 'number' || credentials[0] !== process.pid
    }),
  pidfd: () =>
    probeDescriptor(binding.pidfdOpen(process.pid), (fd) => binding.pidfdSignal(fd, 0) === 0),
  timerfd: () => probeDescriptor(binding.timerOpen()),
  memfd: () => probeDescriptor(binding.memoryFile(), (fd) => binding.seal(fd) === 0),
  seccomp: () => binding.probeSeccomp() === negatedErrno('EFAULT'),
  /** Needs close_range, and a vfork that shares memory, which qemu's does not. */
  directSpawn: () => {
    const name = errnoName(binding.probeSpawn())
    return name === 'EAGAIN' || name === 'ENOMEM' ? undefined : name === 'ENOEXEC'
  },
  /** macOS has no /proc, and a chroot may have none. */
  procfs: () => probeFile('/proc/self/statm'),
  /** gVisor does not list signal handlers, and qemu lists its own, which catch every signal. */
  signalMasks: () =>
    probeFile('/proc/self/status', (text) => hasSignalHandler(text, unusedSignal) === false),
  /** A kernel that keeps no such statistics lacks the file, or writes only zeros. */
  schedstat: () => probeFile('/proc/self/schedstat', (text) => /[1-9]/.test(text)),
  /** systemd's ProcSubset=pid hides this file. */
  meminfo: () => probeFile('/proc/meminfo'),
} satisfies Record<string, () => ProbeResult>

/** A facility that a Linux host may lack. */
export type KernelFacility = keyof typeof facilityProbes

const probeResults = new Map<KernelFacility, boolean>()

/**
 * Whether a facility works here. If the probe cannot run, the answer is true and is not cached, so
 * that the caller's own system call reports the real error.
 */
export function hasFacility(facility: KernelFacility): boolean {
  const result = probeResults.get(facility) ?? facilityProbes[facility]()
  if (result !== undefined) probeResults.set(facility, result)
  return result ?? true
}

/**
 * Whether a process exists but a mounted /proc does not show it. With hidepid, that depends on the
 * user and the dumpable flag of that process, so it takes a real kid to find out.
 */
export function isHiddenInProc(pid: number): boolean {
  return (
    probeFile(`/proc/${pid}/stat`) === false && binding.sessionOf(pid) >= 0 && hasFacility('procfs')
  )
}

/** Whether a /proc/PID/status text lists a handler for the signal; undefined without a list. */
export function hasSignalHandler(status: string, signal: number): boolean | undefined {
  const mask = /^SigCgt:\s*([\da-f]+)$/m.exec(status)?.[1]
  return mask === undefined ? undefined : ((BigInt(`0x${mask}`) >> BigInt(signal - 1)) & 1n) === 1n
}

/** Tests the result of a call that opens a descriptor, and closes the descriptor. */
function probeDescriptor(fd: number, works: (fd: number) => boolean = () => true): ProbeResult {
  if (fd < 0) return shortageErrnos.includes(errnoName(fd)) ? undefined : false
  const result = works(fd)
  binding.close(fd)
  return result
}

function probeFile(path: string, works: (text: string) => boolean = () => true): ProbeResult {
  try {
    return works(readFileSync(path, 'latin1'))
  } catch (error) {
    return shortageErrnos.includes((error as NodeJS.ErrnoException).code ?? '') ? undefined : false
  }
}

/** Tests a new TCP socket, which is never bound or connected. */
function probeTcpSocket(works: (fd: number) => boolean): ProbeResult {
  const ipv4Fd = binding.socket(4)
  const fd = ipv4Fd >= 0 ? ipv4Fd : binding.socket(6)
  // A service that may not open TCP sockets can still inherit one.
  return fd < 0 ? undefined : probeDescriptor(fd, works)
}
