/** The table of session owners. */

import t from 'tap'
import {
  maxSessions,
  SessionOwnerTable,
  sessionExpirySeconds,
  tableBytes,
} from '../../../../../src/features/serving/sticky/owner-table.js'

const start = 1_800_000_000

t.test('owner table: kids that map the same memory see the latest owner', async (t) => {
  const memory = new ArrayBuffer(tableBytes)
  const [first, second] = [new SessionOwnerTable(memory), new SessionOwnerTable(memory)]
  t.equal(second.tempDirIndex, undefined)
  first.tempDirIndex = 0
  t.equal(second.tempDirIndex, 0)
  first.setOwner('a', 1, start)
  t.equal(second.findOwner('a', 2, start), 1)
  second.setOwner('a', 2, start)
  t.equal(first.findOwner('a', 1, start), 2)
})

t.test('owner table: made-up ids find nothing and change nothing', async (t) => {
  const memory = new ArrayBuffer(tableBytes)
  const table = new SessionOwnerTable(memory)
  table.setOwner('secret-id', 1, start)
  const before = Buffer.from(memory.slice(0))
  const ids = ['', 'secret-i', 'secret-id\0', 'x'.repeat(16_000), ...Array(1_000).keys()]
  t.ok(ids.every((id) => table.findOwner(`${id}`, 1, start + 1) === undefined))
  t.ok(before.equals(Buffer.from(memory)))
  t.notOk(before.includes('secret-id'), 'ids are not stored')
})

t.test('owner table: a session expires a day after its owner last served it', async (t) => {
  const table = new SessionOwnerTable(new ArrayBuffer(tableBytes))
  for (const id of ['served', 'looked up']) table.setOwner(id, 1, start)
  const late = start + sessionExpirySeconds - 1
  t.equal(table.findOwner('served', 1, late), 1)
  t.equal(table.findOwner('looked up', 2, late), 1)
  t.equal(table.findOwner('served', 2, late + 1), 1)
  t.equal(table.findOwner('looked up', 2, late + 1), undefined)
})

t.test('owner table: when it is full, new sessions replace those not in use', async (t) => {
  const table = new SessionOwnerTable(new ArrayBuffer(tableBytes))
  const count = 2 * maxSessions
  const timeOf = (index: number) => start + Math.floor(index / 10_000)
  table.setOwner('in use', 7, start)
  for (let index = 0; index < count; index++) {
    table.setOwner(`id-${index}`, 1 + (index % 4), timeOf(index))
    if (index % 10_000 === 0) table.findOwner('in use', 7, timeOf(index))
  }
  const countKnown = (from: number, length: number) =>
    Array.from({ length }, (_, offset) => from + offset).filter(
      (index) => table.findOwner(`id-${index}`, 9, timeOf(count)) === 1 + (index % 4),
    ).length
  t.equal(table.findOwner('in use', 9, timeOf(count)), 7)
  t.equal(countKnown(count - 80_000, 80_000), 80_000, 'the newest sessions all have their owner')
  t.ok(countKnown(0, 10_000) < 10, 'the oldest are gone')
})
