/** Reads how far the kernel has come with a connection's output. Nothing here blocks or throws. */

import { binding } from '../binding.js'
import { readTcpOutput } from '../tcp-info.js'

/** The output that a socket has handed to the kernel. */
export interface SendQueue {
  /** Whether the kernel holds output that the peer has yet to acknowledge. False if unknown. */
  readonly isHeld: boolean
  /** Changes when the peer takes output. Only TCP counts up. */
  readonly position: number
  /** How long ago the peer last took output. Only TCP reports that. */
  readonly idleMs: number | undefined
}

/** The start of SO_MEMINFO. The third value is SK_MEMINFO_WMEM_ALLOC. */
const memInfo = new Uint32Array(3)
const memInfoBytes = new Uint8Array(memInfo.buffer)

/** `fd` must be an open TCP or Unix socket. */
export function readSendQueue(fd: number): SendQueue {
  const tcp = readTcpOutput(fd)
  if (tcp !== undefined)
    return { isHeld: tcp.isHeld, position: tcp.acknowledgedBytes, idleMs: tcp.idleMs }
  // The output of a Unix socket is charged to it until the peer has read it.
  const isKnown = binding.readOption(fd, 'SO_MEMINFO', memInfoBytes) === memInfoBytes.length
  const heldBytes = isKnown ? (memInfo[2] as number) : 0
  return { isHeld: heldBytes > 0, position: heldBytes, idleMs: undefined }
}
