// The servers' storage: one line per record, with the pid of the kid that saved it.

import { appendFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

export function save(record) {
  appendFileSync(process.env.JOURNAL, `${record} ${process.pid}\n`)
}

/** A slow record keeps its connection quiet for longer than a drain waits for an idle one. */
export async function processAndSave(record) {
  if (record.startsWith('slow')) {
    save(`started-${record}`)
    await setTimeout(7_000)
  }
  save(record)
}
