/** A bundle in parts must behave like the same modules under plain Node.js. */

import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { buildInParts } from '../../src/scripts/build-parts.mjs'

const files = {
  'package.json': '{ "type": "module" }',
  'main.js': `
    import { count, increment } from './shared.js'
    import './shared.cjs'
    increment()
    import('./lazy.js').then((lazy) => {
      console.log(JSON.stringify({ ...lazy.report(), lazyDefault: lazy.default, count }))
    })`,
  'shared.js': `
    export default function greet() { return 'hello' }
    export let count = 0
    export function increment() { count++ }`,
  'shared.cjs': `
    module.exports = () => 'called'
    module.exports.named = 'named'`,
  'lazy.js': `
    import greet, { count, increment } from './shared.js'
    import * as namespace from './shared.js'
    import call, { named } from './shared.cjs'
    export default 'lazy'
    export function report() {
      increment()
      return {
        esmDefault: greet(),
        liveBinding: count,
        namespaceDefault: namespace.default(),
        commonJsDefault: call(),
        commonJsNamed: named,
      }
    }`,
}

test('bundle parts: each form of import works from one part to another', async (t) => {
  const root = t.testdir(files)
  const options = {
    absWorkingDir: root,
    stdin: { contents: "require('./main.js')", resolveDir: root },
    bundle: true,
    platform: 'node',
    format: 'cjs',
    write: false,
    banner: { js: 'const address = __filename' },
  }
  const { code } = await buildInParts(options, { lazy: /^lazy/ }, 'bundle.cjs')
  t.match(code, "if (part === 'lazy')")
  writeFileSync(join(root, 'bundle.cjs'), code)
  const run = (file: string) =>
    JSON.parse(execFileSync(process.execPath, [join(root, file)]).toString())
  t.strictSame(run('bundle.cjs'), run('main.js'))
})
