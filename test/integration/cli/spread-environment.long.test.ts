/** `env: { ...process.env }` copies the reserved variables that preforkd itself has set. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import { fetchBody } from '../../support/clients/http.js'
import { CliRun } from '../../support/harness/run.js'

test("env: a reserved name is ignored only if it has this process's value", async (t) => {
  process.env.PREFORKD_EXAMPLE = 'own'
  t.teardown(() => void delete process.env.PREFORKD_EXAMPLE)
  const parse = (value: string) =>
    parseOptions({ handler: 'h', env: { PREFORKD_EXAMPLE: value, A: 'a' } })
  t.strictSame(parse('own').env, { A: 'a' })
  t.throws(() => parse('other'), /env.PREFORKD_EXAMPLE is reserved/)
})

test('env: an imported list that spreads process.env starts and reloads', async (t) => {
  const cwd = t.testdir({
    'app.cjs': "require('node:http').createServer((_, res) => res.end(process.env.WORD)).listen(0)",
    'servers.mjs': `export default [{
      name: 'spread${process.pid}', app: 'app.cjs', listen: '127.0.0.1:0', kids: 1,
      env: { ...process.env, WORD: 'hello' },
    }]`,
    'preforkd.config.mjs': "export { default } from './servers.mjs'",
  })
  const run = new CliRun(t, [], { cwd })
  await run.ready()
  run.signal('SIGHUP')
  t.match((await run.logged(/^reloaded|is reserved/)).msg, /^reloaded/)
  t.equal(await fetchBody(run.address()), 'hello')
  await run.stop(t)
})
