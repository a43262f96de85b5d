/** Decides when a draining kid stops waiting for a response that may never come. Pure. */

/** MQTT, NATS and AMQP, where a publish or an `ack` gets no response. */
const brokerPorts = new Set([1883, 8883, 4222, 5671, 5672])
const minSilenceMs = 3_000

/** A TCP connection on which the app has sent last. */
export interface UnansweredWrite {
  readonly remotePort: number
  /** It is still writable, has no reader and has received nothing, like that of a log shipper. */
  readonly isWriteOnly: boolean
  readonly msSinceSent: number
  /** If nothing has been received, since the connection was opened. */
  readonly msSinceReceived: number
  readonly hasUnsentOutput: boolean
}

/** Whether a longer timeout is unlikely to bring a response. */
export function mayBeOneWay({ isWriteOnly, remotePort }: UnansweredWrite): boolean {
  return isWriteOnly || brokerPorts.has(remotePort)
}

/** A broker that answers, as in a series of calls, is waited for like any other server. */
export function mayNeverEnd(write: UnansweredWrite): boolean {
  const isSilent = write.isWriteOnly || write.msSinceReceived >= minSilenceMs
  return mayBeOneWay(write) && isSilent && !write.hasUnsentOutput
}

/**
 * Applies once the deadline for timers has passed. A write to a broker may be a slow RPC, which is
 * cut only to end an outage: see `mayNeverEnd`.
 */
export function canStopWaiting(write: UnansweredWrite): boolean {
  return write.isWriteOnly && write.msSinceSent >= minSilenceMs && !write.hasUnsentOutput
}
