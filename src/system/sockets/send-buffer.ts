/** Enlarges the send buffer of a TCP socket, without turning off the kernel's autotuning. */

import { binding } from '../binding.js'
import { close } from '../descriptors.js'

/** The traditional default of net.core.wmem_max. Linux doubles it, to allow for its overhead. */
const requestedBytes = 212_992
/** The bit of SO_BUF_LOCK that SO_SNDBUF sets, and that turns autotuning off. */
const SOCK_SNDBUF_LOCK = 1

/** The size that the request results in, or 0 if the buffer could not be unlocked afterwards. */
let grantedBytes: number | undefined

/** Returns whether the buffer has grown. A size that somebody has set is kept. */
export function enlargeSendBuffer(fd: number): boolean {
  grantedBytes ??= probeGrantedBytes()
  if (!grantedBytes) return false
  const currentBytes = binding.getOption(fd, 'SO_SNDBUF')
  return currentBytes >= 0 && currentBytes < grantedBytes && resizeAndUnlock(fd)
}

/**
 * Uses a spare socket, because a low wmem_max would shrink a client's buffer, and a sandbox might
 * leave it locked. Undefined if no socket can be opened right now.
 */
function probeGrantedBytes(): number | undefined {
  const fd = binding.socket(4)
  if (fd < 0) return undefined
  const bytes = resizeAndUnlock(fd) ? binding.getOption(fd, 'SO_SNDBUF') : 0
  close(fd)
  return Math.max(0, bytes)
}

function resizeAndUnlock(fd: number): boolean {
  // ENOPROTOOPT before Linux 5.14, and on other systems.
  const locks = binding.getOption(fd, 'SO_BUF_LOCK')
  if (locks < 0 || (locks & SOCK_SNDBUF_LOCK) !== 0) return false
  if (binding.setOption(fd, 'SO_SNDBUF', requestedBytes) < 0) return false
  return binding.setOption(fd, 'SO_BUF_LOCK', locks) >= 0
}
