/**
 * Reads the state of a shared listener, and repairs what other processes have changed. The parent
 * calls this once per second.
 */

import type { Meddling } from '../../../core/events.js'
import type { ListenerLook } from '../../../core/listeners/meddling.js'
import { binding, type Result } from '../../../system/binding.js'
import { errnoName, negated } from '../../../system/errno.js'
import { type Listener, waiting } from '../../../system/sockets/listeners.js'

const EINVAL = negated('EINVAL')

interface Repair {
  /** Returns the current value, or a negated errno if the system does not report it. */
  look(listener: Listener): number
  /** Restores the expected value. */
  mend(listener: Listener, wanted: ListenerLook): Result
}

/**
 * The properties of a shared listener that any process can change and that clients notice, in the
 * order of repair. With the `user` option, kids are denied some other socket options
 * (src/native/filter.c).
 *
 * SO_RCVTIMEO is not used, although it would end a blocked accept: on Linux accepted connections
 * inherit it, and reads in programs and in kids in other languages would fail with EAGAIN.
 */
const repairs: Readonly<Record<Meddling, Repair>> = {
  shut: {
    look: (listener) => Number(waiting(listener) < 0 || !isWhereItWas(listener)),
    mend: listenAgain,
  },
  blocking: {
    look({ fd }) {
      const flags = binding.getStatusFlags(fd)
      return flags < 0 ? flags : Number((flags & binding.O_NONBLOCK) === 0)
    },
    mend({ fd }) {
      const flags = binding.getStatusFlags(fd)
      return flags < 0 ? flags : binding.setStatusFlags(fd, flags | binding.O_NONBLOCK)
    },
  },
  backlog: {
    look: ({ fd, depthKnown }) => (depthKnown ? binding.queueLimit(fd) : negated('ENOTSUP')),
    mend: ({ fd }, { backlog }) => binding.listen(fd, backlog),
  },
  SO_LINGER: {
    look: lingerOf,
    mend: ({ fd }, wanted) => binding.setLinger(fd, wanted.SO_LINGER),
  },
  TCP_DEFER_ACCEPT: {
    look: ({ fd }) => binding.getOption(fd, 'TCP_DEFER_ACCEPT'),
    mend: ({ fd }, wanted) => binding.setOption(fd, 'TCP_DEFER_ACCEPT', wanted.TCP_DEFER_ACCEPT),
  },
}

/** Reads the current state of a listener. Never throws. */
export function lookAt(listener: Listener): ListenerLook {
  const values = Object.entries(repairs).map(([name, { look }]) => [name, look(listener)])
  return Object.fromEntries(values)
}

/** Reverts one change. Returns the errno name if that fails. Never throws. */
export function mend(listener: Listener, done: Meddling, wanted: ListenerLook): string | undefined {
  const result = repairs[done].mend(listener, wanted)
  return result < 0 ? errnoName(result) : undefined
}

/**
 * A shutdown releases a port that the system chose, so listening again may bind a different one.
 */
function isWhereItWas({ fd, address }: Listener): boolean {
  if (address.kind === 'unix') return true
  const found = binding.getSocketName(fd)
  return typeof found === 'object' && found.host === address.host && found.port === address.port
}

/** The SO_LINGER timeout in seconds, or -1 if it is off. */
function lingerOf({ fd }: Listener): number {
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
function listenAgain(listener: Listener, { backlog }: ListenerLook): Result {
  const { address, fd } = listener
  if (address.kind === 'tcp') {
    // A kid may have connected the socket elsewhere, or shut it down again after it stopped
    // listening. Linux remembers that shutdown, and every connection accepted later would read EOF
    // at once. Disconnecting clears both.
    binding.disconnect(fd)
    const bound = binding.bindTcp(fd, address.host, address.port)
    if (bound < 0 && bound !== EINVAL) return bound
  }
  const result = binding.listen(fd, backlog)
  if (result < 0) return result
  return repairs.shut.look(listener) === 0 ? 0 : EINVAL
}
