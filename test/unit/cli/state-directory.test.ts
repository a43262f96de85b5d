/** What happens to records of the state directory that this release cannot read. */

import { readdirSync, readFileSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { readRecord, readRecords, writeRecord } from '../../../src/cli/state/state-directory.js'
import { replaceStdio } from '../../support/fakes/mock-control.js'

const laterRecord = '{"version":2,"name":"shop"}\n'

function createState(t: Test, servers: Record<string, string>) {
  const env = { XDG_STATE_HOME: t.testdir({ preforkd: { servers } }) }
  return { env, folder: join(env.XDG_STATE_HOME, 'preforkd/servers'), ...replaceStdio(t) }
}

test('readRecords: reports an unknown version once, and skips a damaged file silently', async (t) => {
  const damaged = { 'a.json': '', 'b.json': 'null', 'c.json': '7', 'd.json': '{}' }
  const { env, folder, take } = createState(t, { 'shop.json': laterRecord, ...damaged })
  t.strictSame(readRecords(env, 'servers'), [])
  t.equal(readRecord(env, 'servers', 'shop'), undefined)
  t.equal(
    take(),
    `stderr: preforkd: the record ${folder}/shop.json has a version that this release cannot read, and is ignored: use the release that wrote it\n`,
  )
})

test('writeRecord: moves a record of an unknown version aside, and replaces its own', async (t) => {
  const { env, folder, take } = createState(t, { 'shop.json': laterRecord })
  writeRecord(env, 'servers', 'shop', { name: 'first' })
  t.match(take(), `was moved to ${folder}/shop.json.bak\n`)
  writeRecord(env, 'servers', 'shop', { name: 'second' })
  t.strictSame(
    readRecords(env, 'servers').map(({ name }) => name),
    ['second'],
  )
  t.equal(readFileSync(join(folder, 'shop.json.bak'), 'utf8'), laterRecord)
  t.equal(take(), '')
})

test('writeRecord: removes the oldest of too many records, unless its version is unknown', async (t) => {
  const oldest = {
    'own.json': '{"version":1}',
    'later.json': laterRecord,
    'a.json.bak': laterRecord,
  }
  const others = Array.from({ length: 199 }, (_, i) => [`${i}.json`, '{"version":1}'])
  const { env, folder } = createState(t, { ...oldest, ...Object.fromEntries(others) })
  for (const name of Object.keys(oldest)) utimesSync(join(folder, name), 1, 1)
  writeRecord(env, 'servers', 'shop', {})
  t.strictSame(
    readdirSync(folder)
      .filter((name) => name in oldest)
      .sort(),
    ['a.json.bak', 'later.json'],
  )
})
