/** An insertion-ordered set, backed by an array, for short-lived objects such as connections. */

/** The array is not compacted while it has fewer holes than this. */
const minHolesToCompact = 32

/**
 * The property in which a member stores its array index, so it can be in only one set at a time.
 * A key for each set would make every access megamorphic.
 */
const indexKey = Symbol('at')

/*
 * A `Set` allocates a new hash table every few changes, and the old table points to the new one.
 * After a major GC, an old table sits in V8's old generation and retains all later tables and their
 * members. So every connection survived until the next major GC, and each took a third longer. This
 * set reuses one array.
 */
export class ArraySet<T extends object> {
  /** The number of members. Read-only for callers. */
  size = 0
  readonly #entries: (T | undefined)[] = []
  /** All entries before this index are holes. */
  #firstUsedIndex = 0

  /** The oldest member. */
  get first(): T | undefined {
    while (
      this.#firstUsedIndex < this.#entries.length &&
      this.#entries[this.#firstUsedIndex] === undefined
    ) {
      this.#firstUsedIndex++
    }
    return this.#entries[this.#firstUsedIndex]
  }

  has(member: T): boolean {
    return (member as IndexedMember)[indexKey] !== undefined
  }

  /** Appends a member, unless it is already in the set. */
  add(member: T): void {
    if ((member as IndexedMember)[indexKey] !== undefined) return
    if (this.#entries.length >= 2 * this.size + minHolesToCompact) this.#compact()
    ;(member as IndexedMember)[indexKey] = this.#entries.length
    this.#entries.push(member)
    this.size++
  }

  /** Returns false if it was not a member. */
  delete(member: T): boolean {
    const index = (member as IndexedMember)[indexKey]
    if (index === undefined) return false
    this.#entries[index] = undefined
    ;(member as IndexedMember)[indexKey] = undefined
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
    for (const member of this.#entries.slice(this.#firstUsedIndex)) {
      if (member !== undefined && this.has(member)) yield member
    }
  }

  #compact(): void {
    let length = 0
    for (const member of this.#entries) {
      if (member === undefined) continue
      this.#entries[length] = member
      ;(member as IndexedMember)[indexKey] = length++
    }
    // Truncating keeps the backing store, so clear the tail or it would retain those members.
    this.#entries.fill(undefined, length)
    this.#entries.length = length
    this.#firstUsedIndex = 0
  }
}

type IndexedMember = Record<symbol, number | undefined>
