/** An insertion-ordered set, backed by an array, for short-lived objects such as connections. */

/** The array is not compacted while it has fewer holes than this. */
const fewFree = 32

/*
 * A `Set` allocates a new hash table every few changes, and the old table points to the new one.
 * After a major GC, an old table sits in V8's old generation and retains all later tables and their
 * members. So every connection survived until the next major GC, and each took a third longer. This
 * set reuses one array.
 */
export class ArraySet<T extends object> {
  /** The number of members. Read-only for callers. */
  size = 0
  /** The property in which each member stores its array index. */
  readonly #at = Symbol('at')
  readonly #places: (T | undefined)[] = []
  /** All entries before this index are holes. */
  #first = 0

  /** The oldest member. */
  get first(): T | undefined {
    while (this.#first < this.#places.length && this.#places[this.#first] === undefined) {
      this.#first++
    }
    return this.#places[this.#first]
  }

  has(member: T): boolean {
    return (member as Placed)[this.#at] !== undefined
  }

  /** Appends a member, unless it is already in the set. */
  add(member: T): void {
    if ((member as Placed)[this.#at] !== undefined) return
    if (this.#places.length >= 2 * this.size + fewFree) this.#putTogether()
    ;(member as Placed)[this.#at] = this.#places.length
    this.#places.push(member)
    this.size++
  }

  /** Returns false if it was not a member. */
  delete(member: T): boolean {
    const place = (member as Placed)[this.#at]
    if (place === undefined) return false
    this.#places[place] = undefined
    ;(member as Placed)[this.#at] = undefined
    this.size--
    return true
  }

  clear(): void {
    for (const member of this) this.delete(member)
  }

  /**
   * Iterates in insertion order. Members that are added or deleted during the iteration are
   * skipped.
   */
  *[Symbol.iterator](): Iterator<T> {
    for (const member of this.#places.slice(this.#first)) {
      if (member !== undefined && this.has(member)) yield member
    }
  }

  #putTogether(): void {
    let length = 0
    for (const member of this.#places) {
      if (member === undefined) continue
      this.#places[length] = member
      ;(member as Placed)[this.#at] = length++
    }
    // Truncating keeps the backing store, so clear the tail or it would retain those members.
    this.#places.fill(undefined, length)
    this.#places.length = length
    this.#first = 0
  }
}

type Placed = Record<symbol, number | undefined>
