/**
 * Guards what users and other releases rely on: the types in frozen/types.api.md and the names in
 * frozen/frozen.txt must still exist. Additions pass; `FREEZE=1` adds them to both files.
 * compatibility.long.test.ts compares behavior with earlier releases, while this test needs no
 * history and also covers unreleased names.
 */

import { join } from 'node:path'
import { test } from 'tap'
import { logEvents } from '../../../src/common/log-events.js'
import { writeApiReport } from './frozen/api-report.js'
import { listNamesInBuild, readBundles } from './frozen/build.js'
import { findMissing, freezeLines, readFrozenLines } from './frozen/list.js'
import { listKeysInSource } from './frozen/source.js'
import { currentCheckout } from './releases.js'
import {
  declarationsOfBuild,
  declarationsOfReport,
  writeDeclarations,
} from './surface/declarations.js'
import { listEvents, listSlowStartEvent } from './surface/events.js'
import { listStrings } from './surface/log-lines.js'
import { findTypeChanges } from './surface/type-changes.js'

const isFreezing = process.env.FREEZE === '1'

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
  const frozenLines = readFrozenLines()
  const currentNames = [
    ...new Set([
      ...(await Promise.all([listEvents(t), listSlowStartEvent(t)])).flat(),
      ...(await listNamesInBuild()),
      ...listKeysInSource(),
      ...logEvents.map((event) => `log event ${event}`),
    ]),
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
  // Of a new log line only the event is frozen, so that its message can still be reworded.
  if (isFreezing) freezeLines(currentNames.filter((name) => !name.startsWith('log fields of ')))
})

/** A declaration of `X` before and after a change, and what must be reported. */
const typeChanges: [before: string, after: string, ...reports: string[]][] = [
  ['interface X { a: 1 }', 'interface X { a: 1; b: 2 }'],
  ['interface X { a?: 1 }', 'interface X {}', '.a is missing'],
  ['interface X { a: number }', 'interface X { a: string }', '.a was number, and is string'],
  ['interface X { a: 1 }', 'interface X { a?: 1 }', '.a was 1, and is 1 | undefined'],
  ['interface X { a: 1 }', 'interface X { a: any }', '.a was 1, and is any'],
  ['interface X { a: X; b: 1 }', 'interface X { a: X }', '.b is missing'],
  ['interface X {}', 'interface Y {}', ' is missing'],
  ['class X {}', 'interface X {}', ' is missing'],
  ['type X = A[]; type A = { a: 1 }', 'type X = B[]; type B = { a: 1 }'],
  ['type X = Promise<[{ a: 1 }][]>', 'type X = Promise<[{}][]>', '[0][][0].a is missing'],
  ['type X = Set<1>', 'type X = Set<1> & { a?: 1 }'],
  ['type X = Set<1>', 'type X = Set<2> & { a?: 1 }', '[0] = 1 is missing'],
  ['type X = Record<string, 1>', 'type X = Record<string, 2>', '[key] = 1 is missing'],
  ["type X = 'a' | 'b'", "type X = 'a' | 'b' | 'c'"],
  ["type X = 'a' | 'b'", "type X = 'a' | 'c'", ' = "b" is missing'],
  ['type X = { a: 1 } | { b: 1 }', 'type X = { b: 1 } | { c: 1 }', '.a is missing'],
  ['function X(a: 1): void', 'function X(a: 1 | string, b?: 1): void'],
  ['function X(a?: 1): void', 'function X(a: 1): void', '(a) was 1 | undefined, and is 1'],
  ['function X(): void', 'function X(a: 1): void', '(a) is new and required'],
  ['function X(a: 1, b?: 2): void', 'function X(...args: [1, 2?]): void'],
  ['interface X { m(a: RangeError): void }', 'interface X { m(a: Error | 1): void }'],
  ['function X(): 1', 'function X(): 1 | null', '() was 1, and is 1 | null'],
  ['function X(f: () => void): void', 'function X(f: (a: 1) => void): void'],
  ['function X(f: (a: 1) => void): void', 'function X(f: () => void): void', '(f)(a) is missing'],
]

test('frozen types: a removal or a change of a type is reported, and an addition is not', async (t) => {
  const [oldFile, newFile] = [0, 1].map((side) =>
    writeDeclarations(t, () =>
      typeChanges
        .map((row, at) => `export declare namespace row${at} { export ${row[side]}; export {} }\n`)
        .join(''),
    ),
  ) as [string, string]
  t.same(
    findTypeChanges(oldFile, newFile).sort(),
    typeChanges
      .flatMap(([, , ...reports], at) => reports.map((text) => `row${at}: X${text}`))
      .sort(),
  )
})

test('frozen types: everything in types.api.md still exists, with the same type', async (t) => {
  const reportFile = join(currentCheckout, 'test/integration/release/frozen/types.api.md')
  const currentTypes = declarationsOfBuild(t, currentCheckout)
  t.same(findTypeChanges(declarationsOfReport(t, reportFile), currentTypes), [])
  if (isFreezing) await writeApiReport(currentTypes, reportFile)
})
