/** Finds the address of a kid's inspector in what Node.js writes on standard error, and keeps it out of the log. One for each stderr. */

/** Node.js prints these when the inspector opens, and again when the last client disconnects. */
const ready = [/Debugger listening on ws:\S*/, /For help, see: https:\/\/nodejs\.org\/\S*/]
const closed = /Debugger ending on ws:\S*/
const attached = /Debugger attached\./
/**
 * Printed by a kid that exits during a session. Node.js 20 exits only after all clients have
 * disconnected.
 */
const waiting = /Waiting for the debugger to disconnect\.\.\./

/*
 * Matches exactly the address that Node.js prints with the kids' flags. A kid can forge such a
 * line, so nothing else is accepted, and the owner of the port is checked before connecting: see
 * inspection.ts.
 */
const address =
  /Debugger listening on (ws:\/\/127\.0\.0\.1:\d{4,5}\/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\r?\n/
/** Matches the messages of an inspector that the app or a person has opened. */
const ofOthers = /Debugger (listening|ending) on ws:\/\/([\w.:[\]]+)/
/** No line with an address is longer than this. */
const longest = 120

export class InspectorNotices {
  /**
   * How many more times each message is expected. Any others come from a person's debugging
   * session.
   */
  readonly #expected = new Map<RegExp, number>()
  /** The callback for each message that is being waited for. */
  readonly #awaited = new Map<RegExp, (found: string) => void>()
  /** Who waits for an address, by process, the latest last. */
  readonly #opening = new Map<object, (address: string) => void>()
  #end = ''
  #lastOpening: Promise<unknown> = Promise.resolve()
  /** The address at which someone else has opened the inspector; undefined if nobody has. */
  othersAt: string | undefined

  /**
   * Calls `open` when no other inspector is being opened. The processes of a unit share their stderr,
   * and a notice does not name its process.
   */
  takeTurn<Result>(open: () => Promise<Result>): Promise<Result> {
    const opened = this.#lastOpening.then(open)
    this.#lastOpening = opened.catch(() => {})
    return opened
  }

  /** The parent opens the inspector of `process`. `found` gets its address, once. */
  expect(found: (address: string) => void, process: object = this): void {
    this.#hide(...ready, closed)
    this.#opening.delete(process)
    this.#opening.set(process, found)
    this.#awaited.set(address, this.#onAddress)
  }

  /** An idle process opens its inspector only at its next event. Then it must still be closed. */
  readonly #onAddress = (at: string): void => {
    const [process, found] = [...this.#opening].at(-1) ?? []
    if (process !== undefined) this.#opening.delete(process)
    if (this.#opening.size > 0) this.#awaited.set(address, this.#onAddress)
    found?.(at)
  }

  /**
   * Call before a client connects and then closes the inspector, even if it was opened twice.
   * `onKidWaiting` is called if the kid waits for the client to disconnect.
   */
  expectClient(leave?: () => void): void {
    this.#hide(attached, ...ready, waiting, closed)
    if (leave !== undefined) this.#awaited.set(waiting, leave)
  }

  /** Call when the parent has disconnected. */
  endClient(): void {
    this.#awaited.delete(waiting)
  }

  /**
   * Scans raw stderr chunks, because a kid may write so much that most of it is never split into
   * lines.
   */
  scan(chunk: Buffer): void {
    if (this.#awaited.size === 0) return
    const text = this.#end + chunk.toString('latin1')
    this.#end = text.slice(-longest)
    for (const [notice, tell] of [...this.#awaited]) {
      const found = notice.exec(text)
      if (found === null) continue
      this.#awaited.delete(notice)
      this.#end = ''
      tell(found[1] ?? '')
    }
  }

  /**
   * Removes the expected inspector messages from a line. They may follow app output that has no
   * newline.
   */
  strip(line: string): string {
    let rest = line
    for (const [notice, count] of this.#expected) {
      const stripped = rest.replace(notice, '')
      if (stripped === rest) continue
      rest = stripped
      if (count === 1) this.#expected.delete(notice)
      else this.#expected.set(notice, count - 1)
    }
    const [, what, place] = ofOthers.exec(rest) ?? []
    if (what !== undefined) this.othersAt = what === 'listening' ? place : undefined
    return rest
  }

  #hide(...notices: readonly RegExp[]): void {
    for (const notice of notices) {
      this.#expected.set(notice, (this.#expected.get(notice) ?? 0) + 1)
    }
  }
}
