/** Merges the entries of several logs by time, while they are being read. */

interface LogCursor<Entry> {
  readonly iterator: AsyncIterator<Entry[]> | Iterator<Entry[]>
  entries: readonly Entry[]
  index: number
}

/** Each log keeps the order in which it was written, even if its clock went back. */
export async function* mergeByTime<Entry extends { readonly time: number }>(
  logs: readonly LogCursor<Entry>['iterator'][],
): AsyncGenerator<Entry[]> {
  let cursors: LogCursor<Entry>[] = logs.map((iterator) => ({ iterator, entries: [], index: 0 }))
  const nextTime = ({ entries, index }: LogCursor<Entry>) => (entries[index] as Entry).time
  for (;;) {
    for (const cursor of cursors) await refillCursor(cursor)
    cursors = cursors.filter(({ entries, index }) => index < entries.length)
    if (cursors.length === 0) return
    const merged: Entry[] = []
    let earliest: LogCursor<Entry>
    do {
      earliest = cursors.reduce((a, b) => (nextTime(b) < nextTime(a) ? b : a))
      merged.push(earliest.entries[earliest.index++] as Entry)
    } while (earliest.index < earliest.entries.length)
    yield merged
  }
}

/** Leaves the cursor at an entry, unless its log has ended. */
async function refillCursor<Entry>(cursor: LogCursor<Entry>): Promise<void> {
  while (cursor.index === cursor.entries.length) {
    const next = await cursor.iterator.next()
    if (next.done) return
    cursor.entries = next.value
    cursor.index = 0
  }
}
