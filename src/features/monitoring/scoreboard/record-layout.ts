/** Places the fields of a record in shared memory one after another. Pure. */

export class RecordLayout {
  #sizeBytes = 0

  /** The size of all fields so far. It is a multiple of 8, so that a Float64Array can follow. */
  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Adds `count` numbers, and returns the index of the first in a Float64Array. */
  addNumbers(count = 1): number {
    return this.addBytes(8 * count) / 8
  }

  /** Adds at least `size` bytes, and returns their byte offset. */
  addBytes(size: number): number {
    const offset = this.#sizeBytes
    this.#sizeBytes += 8 * Math.ceil(size / 8)
    return offset
  }
}
