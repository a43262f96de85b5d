/**
 * Guards the names that users and other releases rely on: everything in frozen/frozen.txt must
 * still exist. Additions pass; `FREEZE=1` appends them to the list. compatibility.test.ts compares
 * behavior with earlier releases, while this test needs no history and also covers unreleased
 * names.
 */

import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { logEvents } from '../../src/common/log-events.js'
import { listNamesInBuild, readBundles } from './frozen/build.js'
import { listKeysInSource } from './frozen/source.js'
import { currentCheckout } from './releases.js'
import { listStrings } from './surface/log-lines.js'

const listFile = new URL('frozen/frozen.txt', import.meta.url)

/** Splits a line such as `label { a, b }`. A line without braces has no members. */
function parse(line: string): { label: string; members: string[] } {
  const [, label = line, members] = /^(.*) \{ (.*) \}$/.exec(line) ?? []
  return { label, members: members?.split(', ') ?? [] }
}

/** Returns what `present` lacks of each line: the whole line, or the members that are gone. */
function findMissing(lines: readonly string[], present: readonly string[]): Map<string, string> {
  const byLabel = new Map<string, string[][]>()
  for (const { label, members } of present.map(parse)) {
    byLabel.set(label, [...(byLabel.get(label) ?? []), members])
  }
  const missing = new Map<string, string>()
  for (const line of lines) {
    const { label, members } = parse(line)
    const [closest] = (byLabel.get(label) ?? [])
      .map((candidate) => members.filter((member) => !candidate.includes(member)))
      .sort((a, b) => a.length - b.length)
    if (closest === undefined) missing.set(line, line)
    else if (closest.length > 0) missing.set(line, `${label} { ${closest.join(', ')} }`)
  }
  return missing
}

test('frozen names: a removed public name or member is reported, and an added one is not', async (t) => {
  const lines = ['flag --kids', 'status { pid, state }']
  const listMissing = (...present: string[]) => [...findMissing(lines, present).values()]
  t.same(listMissing('flag --kids', 'flag --new', 'status { age, pid, state }'), [])
  t.same(listMissing('flag --workers', 'status { pid }', 'status { phase }'), [
    'flag --kids',
    'status { state }',
  ])
})

test('frozen names: everything in frozen.txt still exists', async (t) => {
  const text = readFileSync(listFile, 'utf8')
  const frozenLines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
  const events = logEvents.map((event) => `log event ${event}`)
  const currentNames = [
    ...new Set([...(await listNamesInBuild()), ...listKeysInSource(), ...events]),
  ]
  const code = readBundles()
  const fragments = frozenLines.filter(
    (line) => line.startsWith('text ') && code.includes(line.slice(6, -1)),
  )
  // A log line may be built in one place and logged in another, so any string counts.
  const missingLines = findMissing(frozenLines, [
    ...currentNames,
    ...listStrings(currentCheckout),
    ...fragments,
  ])
  t.same([...missingLines.values()], [], 'no frozen name is missing')
  if (process.env.FREEZE === '1') {
    // Of a new log line only the event is frozen, so that its message can still be reworded.
    const namesToFreeze = currentNames.filter((name) => !name.startsWith('log fields of '))
    const addedLines = [...findMissing(namesToFreeze, frozenLines).keys()].sort()
    writeFileSync(listFile, text + addedLines.map((line) => `${line}\n`).join(''))
  }
})
