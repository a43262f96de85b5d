/** The process that maps a kid's stack frames to their sources. */

import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { applySourceMaps } from '../../../src/features/monitoring/stacks/source-maps.js'
import type { Options } from '../../../src/options/registry.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { noOtherUser } from './another-user.js'

const options = {} as Options
const mapOf = (fields: object = {}) =>
  JSON.stringify({ version: 3, sources: ['app.ts'], names: [], mappings: 'AAIE', ...fields })
const inline = (map: string) => `data:application/json;base64,${btoa(map)}`

test('applySourceMaps: follows each kind of map, and keeps a frame whose map is bad', async (t) => {
  const directory = shortTempDirectory(t)
  mkdirSync(join(directory, 'maps'))
  writeFileSync(join(directory, 'maps/a.map'), mapOf())
  const frameOf = (file: string, mapUrl: string) => ({
    name: 'f',
    file,
    line: 1,
    column: 1,
    mapUrl,
  })
  const frames = [
    frameOf(`${directory}/a.js`, 'maps/a.map'),
    frameOf(`${directory}/a.js`, ''),
    frameOf(`file://${directory}/b.mjs`, inline(mapOf({ sourceRoot: 'src' }))),
    frameOf(`${directory}/c.js`, 'missing.map'),
    frameOf(`${directory}/d.js`, inline('{')),
    frameOf('', inline(mapOf())),
  ]
  const mapped = ['maps', 'maps', 'src'].map((folder) => ({
    name: 'f',
    file: `file://${directory}/${folder}/app.ts`,
    line: 5,
    column: 3,
  }))
  t.strictSame(await applySourceMaps(frames, Date.now(), options), [...mapped, ...frames.slice(3)])
})

test("applySourceMaps: reads maps as the kid's user", { skip: noOtherUser }, async (t) => {
  const directory = shortTempDirectory(t)
  chmodSync(directory, 0o755)
  const frames = [0o644, 0o600].map((mode) => {
    writeFileSync(join(directory, `${mode}.map`), mapOf(), { mode })
    return { name: '', file: `${directory}/${mode}.js`, line: 1, column: 1, mapUrl: `${mode}.map` }
  })
  const result = await applySourceMaps(frames, Date.now(), {
    user: 'nobody',
    seccomp: 'on',
  } as Options)
  t.strictSame(
    result.map(({ line }) => line),
    [5, 1],
  )
})

test('applySourceMaps: gives up on a map that never ends', async (t) => {
  useRealTimeScale(t)
  const directory = shortTempDirectory(t)
  execFileSync('mkfifo', [join(directory, 'a.map')])
  const frames = [{ name: '', file: `${directory}/a.js`, line: 1, column: 1, mapUrl: 'a.map' }]
  t.strictSame(await applySourceMaps(frames, Date.now(), options), frames)
})

test("applySourceMaps: ignores files that were written after the kid's start", async (t) => {
  const directory = shortTempDirectory(t)
  writeFileSync(join(directory, 'old.map'), mapOf())
  const kidStartedAt = Date.now()
  // The clock of file times lags by up to a tick.
  await waitUntil(() => Date.now() > kidStartedAt + 20, 'a later time')
  writeFileSync(join(directory, 'new.map'), mapOf())
  writeFileSync(join(directory, 'unpacked.map'), mapOf())
  utimesSync(join(directory, 'unpacked.map'), 1, 1)
  for (const name of ['whole', 'cut'])
    writeFileSync(join(directory, `${name}.js`), `//# sourceMappingURL=${inline(mapOf())}`)
  const rows = [
    ['old', 'old.map', 5],
    ['whole', inline(mapOf()), 5],
    ['new', 'new.map', 1],
    ['unpacked', 'unpacked.map', 1],
    ['cut', inline(mapOf()).slice(0, 40), 1],
  ] as const
  const frames = rows.map(([name, mapUrl]) => ({
    name,
    file: `${directory}/${name}.js`,
    line: 1,
    column: 1,
    mapUrl,
  }))
  t.strictSame(
    (await applySourceMaps(frames, kidStartedAt, options)).map(({ name, line }) => [name, line]),
    rows.map(([name, , line]) => [name, line]),
  )
})
