/** The route of the throughput benchmark. Like most real ones, it responds after an `await`. */

import { setImmediate } from 'node:timers/promises'

export async function findItems(query) {
  await setImmediate()
  return { page: query.page, items: [{ id: 1, name: 'first' }], end: true }
}
