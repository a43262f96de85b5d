/** The default pool of the option `program`. */

import { test } from 'tap'
import { applyOptionChanges, parseOptionChanges, parseOptions } from '../../../src/options/parse.js'
import type { Options } from '../../../src/options/registry.js'

const program = 'cat'
const sizeOf = ({ maxKids, slots }: Options) => `${maxKids} x ${slots}`

test('program pool: has at most one kid per core, and the capacity of a default pool', async (t) => {
  const sizes = [1, 2, 3, 4, 7, 8, 9, 64].map((cpus) => sizeOf(parseOptions({ program }, cpus)))
  t.equal(sizes.join(', '), '1 x 16, 2 x 8, 2 x 8, 4 x 4, 4 x 4, 8 x 2, 9 x 2, 64 x 2')
  const wrongCpuCounts = Array.from({ length: 256 }, (_, index) => index + 1).filter((cpus) => {
    const { maxKids, slots, startKids } = parseOptions({ program }, cpus)
    const capacity = parseOptions({ handler: 'h.js' }, cpus).maxKids
    return maxKids > cpus || startKids > maxKids || maxKids * slots !== capacity
  })
  t.strictSame(wrongCpuCounts, [])
})

test('program pool: an option that sizes or recycles the pool replaces the default', async (t) => {
  for (const [options, expected] of [
    [{ kids: 'auto', slots: 'auto' }, '2 x 8'],
    [{ maxConnections: 0, maxAge: 'off' }, '2 x 8'],
    [{ kids: 3 }, '3 x 1'],
    [{ kids: 'max' }, '2 x 1'],
    [{ single: 'on' }, '1 x 1'],
    [{ maxKids: 40 }, '40 x 1'],
    [{ startKids: 5 }, '16 x 1'],
    [{ minSpare: 0 }, '16 x 1'],
    [{ maxSpare: 8 }, '16 x 1'],
    [{ slots: 1 }, '16 x 1'],
    [{ slots: 4 }, '16 x 4'],
    [{ maxConnections: 100 }, '16 x 1'],
    [{ maxAge: '1h' }, '16 x 1'],
  ] as const)
    t.equal(sizeOf(parseOptions({ program, ...options }, 2)), expected, JSON.stringify(options))
})

test('program pool: a reload leaves the default, and returns to it', async (t) => {
  const reload = (options: Options, changes: object) =>
    applyOptionChanges(options, parseOptionChanges(changes), 2)
  const sized = reload(parseOptions({ program }, 2), { kids: 4 })
  t.equal(sizeOf(sized), '4 x 1')
  t.equal(sizeOf(reload(sized, { kids: undefined })), '2 x 8')
})
