/**
 * A promise that is settled from outside, for the result of a start, a reload, a report or a pipe.
 */

export class Deferred<Value = void> {
  readonly promise: Promise<Value>
  /** Resolves with `value`, or rejects with `error`. Only the first call has an effect. */
  settle: (error?: Error, value?: Value) => void = () => {}

  constructor() {
    this.promise = new Promise((resolve, reject) => {
      this.settle = (error, value) =>
        error === undefined ? resolve(value as Value) : reject(error)
    })
    // Avoid an unhandled rejection: awaiting is optional, because failures are also logged.
    this.promise.catch(() => {})
  }
}
