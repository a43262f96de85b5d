/** Tests the mapping of V8's coverage to source lines, on the coverage of a real process. */

import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import t from 'tap'
import { formatMissedLines, listTokens, markTokens } from './line-coverage.mjs'

const source = `interface Unused {}
function pick(word: string) {
  if (word === 'one') {
    return 1
  }
  // A comment is not code.
  return 2
}
function neverCalled() {
  return 3
}
pick(process.argv[2])
`

t.test('line coverage: a line has run if it ran in any process', async (t) => {
  const { code, map } = transformSync(source, { loader: 'ts', sourcemap: true, sourcefile: 'a.ts' })
  const folder = t.testdir({ 'a.cjs': code })
  const tokens = listTokens(code, JSON.parse(map))
  const ran = new Uint8Array(tokens.length)
  const missedAfterRun = (word: string) => {
    const output = join(folder, word)
    const env = { NODE_V8_COVERAGE: output }
    execFileSync(process.execPath, [join(folder, 'a.cjs'), word], { env })
    const { result } = JSON.parse(readFileSync(join(output, `${readdirSync(output)[0]}`), 'utf8'))
    const { functions } = result.find(({ url }: { url: string }) => url.endsWith('/a.cjs'))
    markTokens(tokens, functions, ran)
    const lines = new Map<number, boolean>()
    for (const [at, { line }] of tokens.entries()) lines.set(line, lines.get(line) || ran[at] === 1)
    return formatMissedLines(lines)
  }
  t.equal(missedAfterRun('two'), '4 9-10')
  t.equal(missedAfterRun('one'), '9-10')
})
