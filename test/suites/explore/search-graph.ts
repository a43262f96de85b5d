/**
 * The graph of explored states and their transitions. It is compact, because there are millions of
 * states.
 */

import { createHash } from 'node:crypto'

/** A growable Int32Array, which takes a tenth of the memory of an array of pairs. */
class IntList {
  #values = new Int32Array(1_024)
  length = 0

  push(value: number): void {
    if (this.length === this.#values.length) {
      const largerArray = new Int32Array(this.length * 2)
      largerArray.set(this.#values)
      this.#values = largerArray
    }
    this.#values[this.length++] = value
  }

  at(index: number): number {
    return this.#values[index] ?? 0
  }
}

/** The explored states, numbered from 0. */
export class SearchGraph {
  // Sharded, because a Map holds at most 2^24 entries.
  readonly #stateIdShards: Map<string, number>[] = Array.from({ length: 16 }, () => new Map())
  readonly #moveIdByName = new Map<string, number>()
  readonly #moveNames: string[] = []
  /** For each state: the state from which it was first reached, and by which move. */
  readonly #parentStates = new IntList()
  readonly #viaMove = new IntList()
  /** The free (non-external) transitions, as pairs of states. */
  readonly #freeEdges = new IntList()

  get size(): number {
    return this.#parentStates.length
  }

  /** Adds a state that is reached from `parent`. Returns its number, and whether it is new. */
  addState(key: string, parent: number, move: string): { id: number; isNew: boolean } {
    // With 96 bits, a collision among ten million states is practically impossible.
    const digest = createHash('md5').update(key).digest('base64').slice(0, 16)
    const ids = this.#stateIdShards[digest.charCodeAt(0) & 15] as Map<string, number>
    const knownId = ids.get(digest)
    if (knownId !== undefined) return { id: knownId, isNew: false }
    const id = this.size
    ids.set(digest, id)
    this.#parentStates.push(parent)
    this.#viaMove.push(this.#moveNumber(move))
    return { id, isNew: true }
  }

  /** Records a transition that the system makes without external input. */
  link(from: number, to: number): void {
    this.#freeEdges.push(from)
    this.#freeEdges.push(to)
  }

  /** The moves by which a state was first reached. */
  pathTo(id: number): string {
    const path: string[] = []
    for (let stateId = id; stateId > 0; stateId = this.#parentStates.at(stateId)) {
      path.unshift(this.#moveNames[this.#viaMove.at(stateId)] ?? '?')
    }
    return path.join(', ')
  }

  /** Up to five states from which no chain of free moves leads to a settled state. */
  findStuckStates(settledStates: readonly number[]): number[] {
    const { starts, sources } = this.#reverseEdges()
    const canSettle = new Uint8Array(this.size)
    for (const id of settledStates) canSettle[id] = 1
    const pendingStates = [...settledStates]
    for (let stateId = pendingStates.pop(); stateId !== undefined; stateId = pendingStates.pop()) {
      for (let i = starts[stateId] ?? 0; i < (starts[stateId + 1] ?? 0); i++) {
        const sourceState = sources[i] ?? 0
        if (canSettle[sourceState] === 1) continue
        canSettle[sourceState] = 1
        pendingStates.push(sourceState)
      }
    }
    const stuckStates: number[] = []
    for (let id = 0; id < this.size && stuckStates.length < 5; id++)
      if (canSettle[id] === 0) stuckStates.push(id)
    return stuckStates
  }

  /**
   * The free transitions by target: the sources of state n are at starts[n] up to starts[n + 1].
   */
  #reverseEdges(): { starts: Int32Array; sources: Int32Array } {
    const starts = new Int32Array(this.size + 2)
    for (let i = 1; i < this.#freeEdges.length; i += 2) {
      const to = this.#freeEdges.at(i) + 2
      starts[to] = (starts[to] ?? 0) + 1
    }
    for (let i = 1; i < starts.length; i++) starts[i] = (starts[i] ?? 0) + (starts[i - 1] ?? 0)
    // starts[n + 1] is the next write position for state n, and ends up as the end of its range.
    const sources = new Int32Array(this.#freeEdges.length / 2)
    for (let i = 0; i < this.#freeEdges.length; i += 2) {
      const to = this.#freeEdges.at(i + 1) + 1
      const position = starts[to] ?? 0
      sources[position] = this.#freeEdges.at(i)
      starts[to] = position + 1
    }
    return { starts, sources }
  }

  #moveNumber(move: string): number {
    let number = this.#moveIdByName.get(move)
    if (number === undefined) {
      number = this.#moveNames.push(move) - 1
      this.#moveIdByName.set(move, number)
    }
    return number
  }
}
