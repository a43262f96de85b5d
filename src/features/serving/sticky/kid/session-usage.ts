/** Tracks whether a kid's sessions are in use. The parent does not retire such a kid when idle. */

/** How long a session counts as in use after its last request. */
const defaultIdleTimeoutMs = 5 * 60_000

export class SessionUsageTracker {
  readonly #onChange: (isInUse: boolean) => void
  readonly #idleTimeoutMs: number
  /** Set while sessions are in use. */
  #expiryTimer: NodeJS.Timeout | undefined
  #holdCount = 0

  constructor(onChange: (isInUse: boolean) => void, idleTimeoutMs = defaultIdleTimeoutMs) {
    this.#onChange = onChange
    this.#idleTimeoutMs = idleTimeoutMs
  }

  /** Records a request of a session. */
  recordRequest(): void {
    if (this.#expiryTimer !== undefined) this.#expiryTimer.refresh()
    else {
      this.#expiryTimer = setTimeout(this.#onTimeout, this.#idleTimeoutMs).unref()
      this.#onChange(true)
    }
  }

  /** Records a new session. Each is reported, so that the parent can spread them over its kids. */
  recordNewSession(): void {
    if (this.#expiryTimer !== undefined) this.#onChange(true)
    this.recordRequest()
  }

  /** Counts as use until the returned function is called. */
  holdInUse(): () => void {
    this.#holdCount++
    this.recordRequest()
    return () => void this.#holdCount--
  }

  readonly #onTimeout = (): void => {
    if (this.#holdCount > 0) this.#expiryTimer?.refresh()
    else {
      this.#expiryTimer = undefined
      this.#onChange(false)
    }
  }
}
