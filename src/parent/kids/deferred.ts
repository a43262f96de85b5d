/**
 * A promise that is settled from outside, for the result of a start, a reload, a report or a pipe.
 */

export class Deferred {
  readonly promise: Promise<void>
  /** Resolves the promise, or rejects it with `error`. Only the first call has an effect. */
  settle: (error?: Error) => void = () => {}

  constructor() {
    this.promise = new Promise((resolve, reject) => {
      this.settle = (error) => (error === undefined ? resolve() : reject(error))
    })
    // Avoid an unhandled rejection: awaiting is optional, because failures are also logged.
    this.promise.catch(() => {})
  }
}
