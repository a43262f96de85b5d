/** Tracks whether a kid's sessions are in use. The parent does not retire such a kid when idle. */

/** How long a session counts as in use after its last request. */
const defaultInUseForMs = 5 * 60_000

export class RecentUse {
  readonly #onChange: (isInUse: boolean) => void
  readonly #inUseForMs: number
  /** Set while sessions are in use. */
  #timer: NodeJS.Timeout | undefined
  #holdCount = 0

  constructor(onChange: (isInUse: boolean) => void, inUseForMs = defaultInUseForMs) {
    this.#onChange = onChange
    this.#inUseForMs = inUseForMs
  }

  /** Records a request of a session. */
  touch(): void {
    if (this.#timer !== undefined) this.#timer.refresh()
    else {
      this.#timer = setTimeout(this.#onTimeout, this.#inUseForMs).unref()
      this.#onChange(true)
    }
  }

  /** Records a new session. Each is reported, so that the parent can spread them over its kids. */
  add(): void {
    if (this.#timer !== undefined) this.#onChange(true)
    this.touch()
  }

  /** Counts as use until the returned function is called. */
  hold(): () => void {
    this.#holdCount++
    this.touch()
    return () => void this.#holdCount--
  }

  readonly #onTimeout = (): void => {
    if (this.#holdCount > 0) this.#timer?.refresh()
    else {
      this.#timer = undefined
      this.#onChange(false)
    }
  }
}
