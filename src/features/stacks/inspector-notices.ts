/** Finds the address of a kid's inspector in what Node.js writes on standard error, and keeps it out of the log. One for each stderr. */

/** What Node.js says when the inspector has opened, and again when nobody is connected any more. */
const ready = [/Debugger listening on ws:\S*/, /For help, see: https:\/\/nodejs\.org\/\S*/]
const closed = /Debugger ending on ws:\S*/
const attached = /Debugger attached\./
/** Said by a kid that ends meanwhile: Node.js 20 ends only when nobody is connected any more. */
const waiting = /Waiting for the debugger to disconnect\.\.\./

/*
 * The address, as Node.js writes it for the flags that kids have. A kid can write such a line too. So nothing else is taken
 * for one, and whoever connects looks first who listens there: see inspection.ts.
 */
const address =
  /Debugger listening on (ws:\/\/127\.0\.0\.1:\d{4,5}\/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\r?\n/
/** The same of an inspector that the app has opened, or a person. */
const ofOthers = /Debugger (listening|ending) on ws:\/\/([\w.:[\]]+)/
/** No line with an address is longer, in characters. */
const longest = 120

export class InspectorNotices {
  /** How often each notice is still to come. Any other is that of a person who debugs. */
  readonly #expected = new Map<RegExp, number>()
  /** What is waited for, and who is to hear of it. */
  readonly #awaited = new Map<RegExp, (found: string) => void>()
  /** Who waits for an address, by process, the latest last. */
  readonly #opening = new Map<object, (address: string) => void>()
  #end = ''
  #lastOpening: Promise<unknown> = Promise.resolve()
  /** Where somebody else has opened the inspector; undefined if it is not open. */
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
   * Somebody connects to the inspector, and closes it afterwards: even if it was opened twice. `leave` is called if the kid
   * waits until nobody is connected.
   */
  expectClient(leave?: () => void): void {
    this.#hide(attached, ...ready, waiting, closed)
    if (leave !== undefined) this.#awaited.set(waiting, leave)
  }

  /** The parent has disconnected. */
  endClient(): void {
    this.#awaited.delete(waiting)
  }

  /** Looks through bytes as they come: a kid may write so much that most of it is never looked at otherwise. */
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

  /** A line without what Node.js says of the inspector. It may follow what the app has written without a newline. */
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
