/** Tests that each kind of mutation is generated, and that equivalent mutants are not. */

import { readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { applyEdit, applyProbe, findMutations, type Mutation } from './mutations.js'

const expectedMutations: readonly [kind: string, source: string, ...results: string[]][] = [
  ['negate a condition', 'if (a) b()', 'if (!(a)) b()'],
  ['negate a condition', 'x = a ? b : c', 'x = !(a) ? b : c'],
  ['drop a statement', 'a.push(b)', ';'],
  ['drop a statement', 'a += b', ';'],
  ['drop a statement', 'a.b++', ';'],
  ['move a limit by one', 'x = a < b', 'x = a <= b'],
  ['move a limit by one', 'x = a >= b', 'x = a > b'],
  ['leave out a branch', 'if (a) b()', ';'],
  ['leave out a branch', 'if (a) b()\nelse c()', 'if (a) b()'],
  ['leave out a branch', 'x = a ? b : c', 'x = (b)', 'x = (c)'],
  ['leave out a part of a condition', 'x = a && b', 'x = a', 'x = b'],
  ['return early', 'function f() { a(); b() }', 'function f() { a(); return\nb() }'],
  ['drop a bound', 'x = Math.min(a, b)', 'x = Math.min(b)', 'x = Math.min(a)'],
  ['do not wait', 'await a()', 'a()'],
  ['turn a flag', 'x = true', 'x = false'],
]

for (const [kind, source, ...results] of expectedMutations) {
  t.test(`mutations: "${kind}" generates the expected mutants for ${source}`, async (t) => {
    const ofKind = findMutations(source).filter((each) => each.kind === kind)
    const mutatedSources = ofKind.map((each) => applyEdit(source, each))
    t.same(mutatedSources, results)
  })
}

const equivalentMutants: readonly [why: string, source: string, kind: string][] = [
  ['with equal values either one is the minimum', 'x = a < b ? a : b', 'move a limit by one'],
  ['an equal value leaves the maximum unchanged', 'if (a > most) most = a', 'move a limit by one'],
  ['an empty list needs no work', 'if (a.length === 0) return', 'leave out a branch'],
  ['the caller awaits the promise anyway', 'async () => { return await a() }', 'do not wait'],
  ['log calls are not mutated', "log.info({ is: true }, 'up')", 'drop a statement'],
  ['log calls are not mutated', "log.info({ is: true }, 'up')", 'turn a flag'],
  ['other handles keep the process alive', 'timer.unref()', 'drop a statement'],
  ['a cached value would just be recomputed', 'a ??= b()', 'drop a statement'],
  ['a literal type is not a value', 'type A = true', 'turn a flag'],
]

for (const [reason, source, kind] of equivalentMutants) {
  t.test(`mutations: "${kind}" is not generated for ${source} (${reason})`, async (t) => {
    t.same(
      findMutations(source).filter((each) => each.kind === kind),
      [],
    )
  })
}

const probeCases: readonly [kind: string, body: string, ...differsAt: number[]][] = [
  ['leave out a branch', 'if (n === 1) return 7', 1],
  ['leave out a branch', 'const all = []; if (all.push(n) > 1) return; return all.length', 0, 1, 2],
  ['move a limit by one', 'return n < 2', 2],
  ['leave out a part of a condition', 'return n > 0 && n < 2', 2],
]

for (const [kind, body, ...differsAt] of probeCases) {
  t.test(
    `mutations: the probe for "${kind}" in { ${body} } keeps the behavior, and fires only where the mutant differs`,
    async (t) => {
      const source = `export default (n) => { ${body} }`
      const mutation = findMutations(source).find((each) => each.kind === kind)
      const hitsFile = `${t.testdir()}/notes`
      const loadModule = async (text: string) =>
        (await import(`data:text/javascript,${encodeURIComponent(text)}`)).default
      for (const n of [0, 1, 2]) {
        writeFileSync(hitsFile, '')
        const withProbe = await loadModule(
          applyProbe(source, mutation as Mutation, hitsFile, `${n}`),
        )
        t.equal(withProbe(n), (await loadModule(source))(n))
        t.equal(readFileSync(hitsFile, 'utf8') !== '', differsAt.includes(n), `at ${n}`)
      }
    },
  )
}
