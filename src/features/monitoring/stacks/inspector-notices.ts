/**
 * Finds the address of a kid's inspector in its stderr, and keeps Node's inspector messages out of
 * the log. One instance per stderr pipe.
 */

/** Node.js prints these when the inspector opens, and again when the last client disconnects. */
const readyNoticePatterns = [
  /Debugger listening on ws:\S*/,
  /For help, see: https:\/\/nodejs\.org\/\S*/,
]
const closedNoticePattern = /Debugger ending on ws:\S*/
const attachedNoticePattern = /Debugger attached\./
/**
 * Printed by a kid that exits during a session. Node.js 20 exits only after all clients have
 * disconnected.
 */
const waitingNoticePattern = /Waiting for the debugger to disconnect\.\.\./

/*
 * Matches exactly the address that Node.js prints with the kids' flags. A kid can forge such a
 * line, so nothing else is accepted, and the owner of the port is checked before connecting: see
 * inspection.ts.
 */
const addressNoticePattern =
  /Debugger listening on (ws:\/\/127\.0\.0\.1:\d{4,5}\/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\r?\n/
/** Matches the messages of an inspector that the app or a person has opened. */
const externalNoticePattern = /Debugger (listening|ending) on ws:\/\/([\w.:[\]]+)/
/** No line with an address is longer than this. */
const maxNoticeLength = 120

export class InspectorNotices {
  /**
   * How many more times each message is expected. Any others come from a person's debugging
   * session.
   */
  readonly #expectedNoticeCounts = new Map<RegExp, number>()
  /** The callback for each message that is being waited for. */
  readonly #callbacks = new Map<RegExp, (found: string) => void>()
  /** The callbacks that wait for an address, keyed by process, oldest first. */
  readonly #addressCallbacks = new Map<object, (address: string) => void>()
  #stderrTail = ''
  #lastOpenAttempt: Promise<unknown> = Promise.resolve()
  /** The address at which someone else has opened the inspector; undefined if nobody has. */
  externallyOpenedAddress: string | undefined

  /**
   * Calls `open` when no other inspector is being opened. The processes of a unit share their
   * stderr, and a notice does not name its process.
   */
  runExclusively<Result>(open: () => Promise<Result>): Promise<Result> {
    const opened = this.#lastOpenAttempt.then(open)
    this.#lastOpenAttempt = opened.catch(() => {})
    return opened
  }

  /**
   * Call before the parent opens the inspector of `process`. `found` is called once, with its
   * address.
   */
  expectAddress(found: (address: string) => void, process: object = this): void {
    this.#hideNotices(...readyNoticePatterns, closedNoticePattern)
    this.#addressCallbacks.delete(process)
    this.#addressCallbacks.set(process, found)
    this.#callbacks.set(addressNoticePattern, this.#onAddress)
  }

  /**
   * An idle process opens its inspector only at its next event, so older callbacks stay registered
   * to close it.
   */
  readonly #onAddress = (at: string): void => {
    const [process, found] = [...this.#addressCallbacks].at(-1) ?? []
    if (process !== undefined) this.#addressCallbacks.delete(process)
    if (this.#addressCallbacks.size > 0) this.#callbacks.set(addressNoticePattern, this.#onAddress)
    found?.(at)
  }

  /**
   * Call before a client connects and then closes the inspector, even if it was opened twice.
   * `onKidWaiting` is called if the kid waits for the client to disconnect.
   */
  expectClient(onKidWaiting?: () => void): void {
    this.#hideNotices(
      attachedNoticePattern,
      ...readyNoticePatterns,
      waitingNoticePattern,
      closedNoticePattern,
    )
    if (onKidWaiting !== undefined) this.#callbacks.set(waitingNoticePattern, onKidWaiting)
  }

  /** Call when the parent has disconnected. */
  onClientDisconnected(): void {
    this.#callbacks.delete(waitingNoticePattern)
  }

  /**
   * Scans raw stderr chunks, because a kid may write so much that most of it is never split into
   * lines.
   */
  scanStderr(chunk: Buffer): void {
    if (this.#callbacks.size === 0) return
    const text = this.#stderrTail + chunk.toString('latin1')
    this.#stderrTail = text.slice(-maxNoticeLength)
    for (const [notice, callback] of [...this.#callbacks]) {
      const match = notice.exec(text)
      if (match === null) continue
      this.#callbacks.delete(notice)
      this.#stderrTail = ''
      callback(match[1] ?? '')
    }
  }

  /**
   * Removes the expected inspector messages from a line. They may follow app output that has no
   * newline.
   */
  stripMarkers(line: string): string {
    let rest = line
    for (const [notice, count] of this.#expectedNoticeCounts) {
      const stripped = rest.replace(notice, '')
      if (stripped === rest) continue
      rest = stripped
      if (count === 1) this.#expectedNoticeCounts.delete(notice)
      else this.#expectedNoticeCounts.set(notice, count - 1)
    }
    const [, verb, hostAndPort] = externalNoticePattern.exec(rest) ?? []
    if (verb !== undefined)
      this.externallyOpenedAddress = verb === 'listening' ? hostAndPort : undefined
    return rest
  }

  #hideNotices(...notices: readonly RegExp[]): void {
    for (const notice of notices) {
      this.#expectedNoticeCounts.set(notice, (this.#expectedNoticeCounts.get(notice) ?? 0) + 1)
    }
  }
}
