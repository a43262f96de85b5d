/**
 * Counts, per order, the connections that the kid under test has reported as ended, so that a case
 * can wait for them.
 */

import { PARKED_SEQ } from '../../protocol/limits.js'
import type { Status } from '../../protocol/statuses.js'

/*
 * When a parked connection ends, the status line does not identify its order. Such connections are
 * counted together, and each order may claim as many of them as it has parked.
 */
export class EndedConnections {
  readonly #endedCountByOrder = new Map<number, number>()
  readonly #parkedCountByOrder = new Map<number, number>()
  #endedParkedCount = 0

  /** Updates the counts from a status line. */
  onStatus(status: Status): void {
    switch (status.type) {
      case 'done':
      case 'cut':
      case 'skip':
        if (status.seq === PARKED_SEQ) this.#endedParkedCount += status.count
        else addCount(this.#endedCountByOrder, status.seq, status.count)
        return
      case 'park':
        addCount(this.#parkedCountByOrder, status.seq, status.count)
        return
      case 'resume':
        addCount(this.#parkedCountByOrder, status.seq, -status.count)
        return
      default:
        // biome-ignore format: none of these ends a connection
        status.type satisfies 'idle' | 'accepted' | 'failed' | 'waiting' | 'leaving' | 'shutdown' | 'label' | 'detach'
          | 'ended' | 'detached' | 'client' | 'reported' | 'pong' | 'abandoned' | 'overload' | 'queues' | 'queued'
          | 'adopted' | 'sessions' | 'failure' | 'awaits' | 'predrained' | 'cleanup'
    }
  }

  /**
   * Whether all `count` connections of an order have ended. If so, the order claims those that
   * ended while parked, so that no other order counts them.
   */
  haveAllEnded(seq: number, count: number): boolean {
    const missingCount = count - (this.#endedCountByOrder.get(seq) ?? 0)
    const fromParked = Math.min(this.#endedParkedCount, this.#parkedCountByOrder.get(seq) ?? 0)
    if (missingCount > fromParked || missingCount < 0) return false
    this.#endedParkedCount -= missingCount
    addCount(this.#parkedCountByOrder, seq, -missingCount)
    addCount(this.#endedCountByOrder, seq, missingCount)
    return true
  }
}

function addCount(counts: Map<number, number>, seq: number, count: number): void {
  counts.set(seq, (counts.get(seq) ?? 0) + count)
}
