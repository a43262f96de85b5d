/**
 * Reads the state of a shared listener, and repairs what other processes have changed. The parent
 * calls this once per second.
 */

import type { ListenerTampering } from '../../../../../core/events.js'
import type { ListenerSnapshot } from '../../../../../core/listeners/tampering.js'
import { binding, type SyscallResult } from '../../../../../system/binding.js'
import { errnoName, negatedErrno } from '../../../../../system/errno.js'
import { backlogLength, type Listener } from '../../../../../system/sockets/listeners.js'

const EINVAL = negatedErrno('EINVAL')

interface ListenerPropertyRepair {
  /** Returns the current value, or a negated errno if the system does not report it. */
  read(listener: Listener): number
  /** Restores the expected value. */
  restore(listener: Listener, expected: ListenerSnapshot): SyscallResult
}

/**
 * The properties of a shared listener that any process can change and that clients notice, in the
 * order of repair. With the `user` option, kids are denied some other socket options
 * (src/native/filter.c).
 *
 * SO_RCVTIMEO is not used, although it would end a blocked accept: on Linux accepted connections
 * inherit it, and reads in programs and in kids in other languages would fail with EAGAIN.
 */
const repairsByProperty: Readonly<Record<ListenerTampering, ListenerPropertyRepair>> = {
  shut: {
    read: (listener) => Number(backlogLength(listener) < 0 || !hasSameAddress(listener)),
    restore: listenAgain,
  },
  blocking: {
    read({ fd }) {
      const flags = binding.getStatusFlags(fd)
      return flags < 0 ? flags : Number((flags & binding.O_NONBLOCK) === 0)
    },
    restore({ fd }) {
      const flags = binding.getStatusFlags(fd)
      return flags < 0 ? flags : binding.setStatusFlags(fd, flags | binding.O_NONBLOCK)
    },
  },
  backlog: {
    read: ({ fd, depthKnown }) => (depthKnown ? binding.queueLimit(fd) : negatedErrno('ENOTSUP')),
    restore: ({ fd }, { backlog }) => binding.listen(fd, backlog),
  },
  SO_LINGER: {
    read: readLingerSeconds,
    restore: ({ fd }, expected) => binding.setLinger(fd, expected.SO_LINGER),
  },
  TCP_DEFER_ACCEPT: {
    read: ({ fd }) => binding.getOption(fd, 'TCP_DEFER_ACCEPT'),
    restore: ({ fd }, expected) =>
      binding.setOption(fd, 'TCP_DEFER_ACCEPT', expected.TCP_DEFER_ACCEPT),
  },
}

/** Reads the current state of a listener. Never throws. */
export function readListenerState(listener: Listener): ListenerSnapshot {
  const values = Object.entries(repairsByProperty).map(([name, { read }]) => [name, read(listener)])
  return Object.fromEntries(values)
}

/** Reverts one change. Returns the errno name if that fails. Never throws. */
export function repairListener(
  listener: Listener,
  change: ListenerTampering,
  expected: ListenerSnapshot,
): string | undefined {
  const result = repairsByProperty[change].restore(listener, expected)
  return result < 0 ? errnoName(result) : undefined
}

/**
 * A shutdown releases a port that the system chose, so listening again may bind a different one.
 */
function hasSameAddress({ fd, address }: Listener): boolean {
  if (address.kind === 'unix') return true
  const socketName = binding.getSocketName(fd)
  return (
    typeof socketName === 'object' &&
    socketName.host === address.host &&
    socketName.port === address.port
  )
}

/** The SO_LINGER timeout in seconds, or -1 if it is off. */
function readLingerSeconds({ fd }: Listener): number {
  // struct linger: l_onoff and l_linger.
  const linger = new Int32Array(2)
  const length = binding.readOption(fd, 'SO_LINGER', new Uint8Array(linger.buffer))
  if (length < 0) return length
  const [on, seconds = 0] = linger
  return on === 0 ? -1 : seconds
}

/*
 * Repairs the socket in place, so that the kids' copies work again too. After a shutdown, Linux
 * keeps an explicit port reserved for the socket and rejects a second bind with EINVAL. A port that
 * the system chose must be bound again, which fails if another socket has taken it. A Unix socket
 * cannot be repaired.
 */
function listenAgain(listener: Listener, { backlog }: ListenerSnapshot): SyscallResult {
  const { address, fd } = listener
  if (address.kind === 'tcp') {
    // A kid may have connected the socket elsewhere, or shut it down again after it stopped
    // listening. Linux remembers that shutdown, and every connection accepted later would read EOF
    // at once. Disconnecting clears both.
    binding.disconnect(fd)
    const bindResult = binding.bindTcp(fd, address.host, address.port)
    if (bindResult < 0 && bindResult !== EINVAL) return bindResult
  }
  const result = binding.listen(fd, backlog)
  if (result < 0) return result
  return repairsByProperty.shut.read(listener) === 0 ? 0 : EINVAL
}
