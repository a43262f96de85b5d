/** Files whose values are huge or nested too deeply get one sentence from the command. */

import { join } from 'node:path'
import { test } from 'tap'
import { CliRun, fixture } from '../../support/harness/run.js'

const deep = '['.repeat(50_000) + ']'.repeat(50_000)
const handler = JSON.stringify(fixture('handlers/shows-its-data.js'))
const check = ['--check', '--config']
const withData = (data: string) => `export default { handler: ${handler}, data: ${data} }`

for (const [args, name, text, message] of [
  [check, 'long.mjs', withData('new Array(1e7).fill(1)'), /must be at most 1 MiB as JSON/],
  [check, 'deep.mjs', withData(`JSON.parse('${deep}')`), /is too deeply nested for JSON/],
  [check, 'deep.json', `{ "handler": ${handler}, "data": ${deep} }`, /is too deeply nested/],
  [['migrate'], 'deep.json', `{ "script": "a.js", "args": ${deep} }`, /is too deeply nested/],
  [['migrate'], 'deep.yml', `script: a.js\nargs: ${deep}`, /is too deeply nested/],
] as const) {
  test(`preforkd ${args.join(' ')} ${name}: is refused under a heap of 256 MB`, async (t) => {
    const file = join(t.testdir({ [name]: text }), name)
    const run = new CliRun(t, [...args, file], {
      env: { NODE_OPTIONS: '--max-old-space-size=256' },
    })
    t.equal(await run.end(t), 2)
    t.match(run.stderr, message)
    t.notMatch(run.stderr, /RangeError/)
  })
}
