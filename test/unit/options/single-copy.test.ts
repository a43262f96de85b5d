/** When an app runs as one copy. */

import { test } from 'tap'
import { applyOptionChanges, parseOptionChanges, parseOptions } from '../../../src/options/parse.js'
import type { Options, PreforkerConfig } from '../../../src/options/registry.js'

const app = (changes: PreforkerConfig = {}) => parseOptions({ app: 'a.js', ...changes }, 2)
const shapeOf = ({ isSingle, isSingleByDefault, maxKids, reloadStep }: Options) => ({
  isSingle,
  isSingleByDefault,
  maxKids,
  reloadStep,
})
const oneCopy = { isSingle: true, isSingleByDefault: true, maxKids: 1, reloadStep: 0 }

test('single: an app runs as one copy if no option needs several kids', async (t) => {
  const rows: PreforkerConfig[] = [
    {},
    { listen: '3000' },
    { reloadStep: 0 },
    { canary: 'off' },
    { slots: 'auto' },
    { single: 'auto' },
    { kids: undefined },
    { maxRss: '1GB', maxAge: '1h' },
  ]
  for (const row of rows) t.strictSame(shapeOf(app(row)), oneCopy, JSON.stringify(row))
  t.strictSame(app().given, ['app'], 'no message can blame an option that nobody has set')
  t.strictSame(shapeOf(app({ single: 'on', kids: 'auto' })), {
    ...oneCopy,
    isSingleByDefault: false,
  })
})

test('single: an option that needs several kids gives an app a pool', async (t) => {
  const rows: [PreforkerConfig, maxKids: number][] = [
    [{ kids: 'auto' }, 16],
    [{ kids: 'max' }, 2],
    [{ kids: 1 }, 1],
    [{ single: 'off' }, 16],
    [{ startKids: 2 }, 16],
    [{ minSpare: 0 }, 16],
    [{ maxSpare: 2 }, 16],
    [{ maxKids: 'auto' }, 16],
    [{ maxKids: 3 }, 3],
    [{ slots: 1 }, 16],
    [{ canary: '1m' }, 16],
    [{ reloadStep: 1 }, 16],
    [{ reloadStep: 'all' }, 16],
    [{ clusterPrimary: 'off' }, 16],
  ]
  for (const [row, maxKids] of rows) {
    const options = app(row)
    t.has(options, { isSingle: false, isSingleByDefault: false, maxKids }, JSON.stringify(row))
    t.not(options.reloadStep, 0)
  }
})

test('single: handlers, programs, workers and schedules keep their defaults', async (t) => {
  const rows: PreforkerConfig[] = [
    { handler: 'h.js' },
    { program: 'cat' },
    { app: 'a.js', listen: 'off' },
    { app: 'a.js', listen: 'off', schedule: '0 * * * *' },
  ]
  for (const row of rows) t.notOk(parseOptions(row, 2).isSingle, JSON.stringify(row))
})

test('single: each reload decides anew, from the values that the user has set', async (t) => {
  const change = (options: Options, changes: PreforkerConfig) =>
    applyOptionChanges(options, parseOptionChanges(changes), 2)
  for (const kids of [4, 'auto'] as const) {
    const pool = change(app(), { kids })
    t.strictSame(pool, app({ kids }))
    t.notOk(change(pool, { maxAge: '1h' }).isSingle, 'another change keeps the pool')
    t.strictSame(shapeOf(change(pool, { kids: undefined })), oneCopy)
  }
})
