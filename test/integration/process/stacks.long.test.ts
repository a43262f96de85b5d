/**
 * The log line for a blocked kid names the source line that it is stuck in, or what it is waiting
 * for.
 */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { transformSync } from 'esbuild'
import type { Test } from 'tap'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import {
  fixture,
  handlerOptions,
  type TestServer,
  withNewServer,
  withServer,
} from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const file = fixture('listening/hangs.js')
const app = { app: file, readyTimeout: 24_000, slots: 2, hangTimeout: 5_000 } as const

/** The number of the fixture's line that contains a text. */
function lineOf(text: string): number {
  const lines = readFileSync(file, 'utf8').split('\n')
  return 1 + lines.findIndex((line) => line.includes(text))
}

/** Blocks a kid, and returns the log line for its kill. */
async function blockUntilKilled(served: TestServer, path: string) {
  const answer = sendRequest(served, { path: `/${path}`, timeout: 60_000 })
  const { kid } = await served.event('order')
  // On a loaded machine, kids are given more time.
  await served.until(() => served.seen('kill').length > 0, 'a kid to be killed', 60_000)
  const line = await served.logged(/^killed kid/)
  await answer
  return { kid, line, stack: (line.stack ?? []) as string[] }
}

const expectedLogs = [/^killed kid \d: hangs/, /^kid \d died/]

const cases = [
  ['an endless loop', 'loop', 'spin', lineOf('function spin') + 1],
  ['a regular expression', 'regex', 'match', lineOf('function match') + 1],
  ['a timer', 'timer', 'later', lineOf('function later') + 1],
  ['Atomics.wait', 'wait', 'wait', lineOf('function wait') + 1],
] as const

for (const [what, path, name, line] of cases) {
  withServer(
    `hangTimeout: the log has the source line of a kid that is blocked in ${what}`,
    { ...app, kids: 1, logs: expectedLogs },
    async (t, served) => {
      const found = await blockUntilKilled(served, path)
      const location = `${name} (${file}:${line}:`
      // A thread that is slow to wake up cannot be told from one in a native call.
      const first = found.stack.find((frame) => path !== 'wait' || !frame.startsWith('(in native'))
      t.ok(first?.startsWith(location), `${first} begins with ${location}`)
      t.ok(found.line.msg.includes(`in ${location}`), found.line.msg)
      t.strictSame(served.seen('kill')[0]?.stack, found.stack, 'the kill event has the same stack')
      const inspectorLines = served.log.filter(({ msg }) => /debugger|inspector/i.test(msg))
      t.strictSame(inspectorLines, [], 'the log does not mention the inspector')
    },
  )
}

withServer(
  'hangTimeout: the log names the child process that a blocked kid is waiting for',
  { ...app, kids: 1, logs: expectedLogs },
  async (t, served) => {
    const { line } = await blockUntilKilled(served, 'child')
    t.match(line.msg, /it was asleep, possibly waiting for sleep \(pid \d+\); .* killChildren$/)
    t.notOk('stack' in line)
  },
)

withServer(
  'a briefly blocked kid continues, and no inspector is opened for its stack',
  { ...app, kids: 1, hangTimeout: 60_000, slowAfter: 500, logs: [/GET \/brief|is blocked/] },
  async (t, served) => {
    const response = fetchBody(served, '/brief')
    await served.logged(/in brief \(/)
    t.equal(await response, 'the inspector stayed closed')
    t.match(await fetchBody(served), /from \d+$/)
    t.strictSame(served.counters.kills, {})
  },
)

withServer(
  'slowAfter: the log says that a kid was in native code, and does not blame what ran next',
  (t) => {
    const path = join(shortTempDirectory(t), 'app.cjs')
    writeFileSync(
      path,
      `const prices = Float64Array.from({ length: 2e6 }, Math.random), copy = prices.slice()
      function sortPrices() { copy.set(prices); return copy.sort()[0] }
      function formatPrice(price) { return price + ' EUR' }
      require('node:http').createServer((_, response) => {
        for (const end = Date.now() + 4_000; Date.now() < end; ) formatPrice(sortPrices())
        response.end('done')
      }).listen(3000)`,
    )
    return {
      ...app,
      app: path,
      kids: 1,
      hangTimeout: 60_000,
      slowAfter: 500,
      logs: [/GET \/|is blocked/],
    }
  },
  async (t, served) => {
    const response = fetchBody(served)
    const { msg, stack } = await served.logged(/has served GET/)
    t.match(msg, / in native code, and went on in .*app\.cjs:/)
    t.match((stack as string[])[0], /^\(in native code/)
    t.equal(await response, 'done')
  },
)

withNewServer(
  'readyTimeout: the log has the source line of a kid that is blocked in setup',
  {
    ...handlerOptions('loops-in-setup'),
    kids: 1,
    readyTimeout: 6_000,
    logs: [/^killed kid 1: ready timeout/],
  },
  async (t, served) => {
    await t.rejects(served.server.start(), /did not start within/)
    const line = await served.logged(/^killed/)
    t.match((line.stack as string[])[0], /^setup \(.*loops-in-setup\.js:\d+:\d+\)$/)
  },
)

/** Compiles a TypeScript handler with an external source map. */
function compileHandler(t: Test): string {
  const folder = shortTempDirectory(t)
  const source = `interface Never {
  readonly read: string
}

export default function serve(): void {
  const never: Never | undefined = undefined
  while (never === undefined);
}
`
  mkdirSync(join(folder, 'src'))
  writeFileSync(join(folder, 'src/serve.ts'), source)
  const { code, map } = transformSync(source, {
    loader: 'ts',
    sourcefile: 'src/serve.ts',
    sourcemap: 'external',
    minifyWhitespace: true,
  })
  const path = join(folder, 'serve.mjs')
  writeFileSync(path, `${code}//# sourceMappingURL=serve.mjs.map\n`)
  writeFileSync(`${path}.map`, map)
  return path
}

/** Like tsx, this handler compiles its code in memory, so the source map is in no file. */
function writeCompilingHandler(t: Test): string {
  const folder = shortTempDirectory(t)
  const source = 'type Unused = never\n\nexport function serve(): void {\n  for (;;);\n}\n'
  const { code } = transformSync(source, {
    loader: 'ts',
    format: 'cjs',
    sourcefile: 'serve.ts',
    sourcemap: 'inline',
  })
  const path = join(folder, 'handler.cjs')
  writeFileSync(join(folder, 'serve.ts'), source)
  writeFileSync(
    path,
    `require.extensions['.ts'] = (module, file) => module._compile(${JSON.stringify(code)}, file)
    module.exports = require('./serve.ts').serve`,
  )
  return path
}

for (const [where, writeHandler, location] of [
  ['in a file', compileHandler, /^serve \(.*\/src\/serve\.ts:7:\d+\)$/],
  ['in memory', writeCompilingHandler, /^serve \(.*\/serve\.ts:4:\d+\)$/],
] as const) {
  withServer(
    `hangTimeout: the stack of a TypeScript app follows its source map ${where}`,
    (t) => ({
      handler: writeHandler(t),
      kids: 1,
      slots: 2,
      hangTimeout: 5_000,
      logs: expectedLogs,
    }),
    async (t, served) => {
      const { stack } = await blockUntilKilled(served, '')
      t.match(stack[0], location)
    },
  )
}

withServer(
  'hangTimeout: after a build in place, the stack has the position in the compiled code',
  (t) => ({
    handler: compileHandler(t),
    kids: 1,
    slots: 2,
    hangTimeout: 3_000,
    logs: expectedLogs,
  }),
  async (t, served) => {
    const { path } = served.server.options.serves as { path: string }
    const map = JSON.parse(readFileSync(`${path}.map`, 'utf8'))
    writeFileSync(`${path}.map`, JSON.stringify({ ...map, mappings: 'AAyCA' }))
    const { stack } = await blockUntilKilled(served, '')
    t.match(stack[0], /^serve \(.*\/serve\.mjs:1:\d+\)$/)
  },
)
