/** The option `data`: which values it takes, and that it never shows them. */

import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'

const parse = (data: unknown) => parseOptions({ handler: 'h.js', data })
const toText = (data: unknown) => Buffer.from(parse(data).data?.getBytes() ?? []).toString()

test('data: any JSON value is serialized unchanged', async (t) => {
  const shared = { a: 1 }
  const bare = Object.assign(Object.create(null), shared)
  const values = [null, false, 0, '', ' auto ', 'off', [shared, shared], bare, { unset: undefined }]
  const otherRealm = runInNewContext('({ list: [{}] })')
  for (const value of [...values, otherRealm, ...fc.sample(fc.jsonValue(), { seed: 1 })])
    t.equal(toText(value), JSON.stringify(value))
  t.equal(parse(undefined).data, undefined)
})

test('data: a value that JSON would change is refused with its path', async (t) => {
  const circular = { list: [] as unknown[] }
  circular.list.push(circular)
  for (const [value, problem] of [
    [new Map(), 'data is an instance of Map'],
    [{ a: [1, { key: Buffer.from('sesame') }] }, 'data.a[1].key is an instance of Buffer'],
    [{ 'a b': new Date() }, 'data["a b"] is an instance of Date'],
    [[new (class Limits {})()], 'data[0] is an instance of Limits'],
    [{ max: Number.POSITIVE_INFINITY }, 'data.max is Infinity'],
    [{ max: Number.NaN }, 'data.max is NaN'],
    [{ id: 1n }, 'data.id is a bigint'],
    [{ toJSON: () => 1 }, 'data.toJSON is a function'],
    [[1, undefined], 'data[1] is undefined'],
    [new Array(2), 'data is an array with holes or named properties'],
    [{ [Symbol('key')]: 1 }, 'data is an object with a symbol as a key'],
    [circular, 'data.list[0] is a circular reference'],
  ] as const) {
    const message = `data must be a JSON value, but ${problem}`
    t.throws(() => parse(value), { name: 'UsageError', message }, problem)
  }
})

test('data: the limit is 1 MiB of JSON, and the depth is bounded', async (t) => {
  const largest = '\u00e9'.repeat(2 ** 19 - 1)
  t.equal(parse(largest).data?.getBytes().length, 2 ** 20)
  t.throws(() => parse(`${largest}x`), /^data must be at most 1 MiB as JSON, not 1048577 bytes$/)
  let deep: unknown[] = []
  for (let i = 0; i < 100_000; i++) deep = [deep]
  t.throws(() => parse(deep), { name: 'UsageError', message: /too deeply nested/ })
})

test('data: a value whose JSON would be huge is refused without a visit to all of it', async (t) => {
  const double = (levels: number, leaf: unknown, join: (part: unknown) => unknown) =>
    Array.from({ length: levels }).reduce(join, leaf)
  const text = 'x'.repeat(2 ** 19)
  const unset = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`a${i}`, undefined]))
  for (const [what, value] of Object.entries({
    'a long list': new Array(2 ** 32 - 1),
    'shared lists': double(40, 1, (part) => [part, part]),
    'shared objects': double(40, {}, (part) => ({ a: part, b: part })),
    'a shared string': new Array(10_000).fill(text),
    'a shared key': new Array(10_000).fill({ [text]: 1 }),
    'shared undefined properties': double(40, unset, (part) => [part, part]),
  })) {
    t.throws(
      () => parse(value),
      { name: 'UsageError', message: 'data must be at most 1 MiB as JSON' },
      what,
    )
  }
  t.equal(toText(new Array(2 ** 19 - 1).fill(1)).length, 2 ** 20 - 1, 'the longest list fits')
})

test("data: the options do not show it, and the caller's object stays its own", async (t) => {
  const data = { key: 'sesame' }
  const options = parse(data)
  t.notMatch(inspect(options, { depth: null, showHidden: true }), 'sesame')
  t.equal(JSON.stringify(options.data), '{}')
  data.key = 'changed'
  t.equal(String(options.data?.getBytes()), '{"key":"sesame"}')
})

test('data: anything but a handler is referred to env', async (t) => {
  for (const name of ['app', 'program', 'kid', 'server'])
    t.throws(() => parseOptions({ [name]: 'x', data: 0 }), /cannot be combined: .* with env$/, name)
})
