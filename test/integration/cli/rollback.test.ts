/** `preforkd rollback` under traffic. The variants are in rollback.long.test.ts. */

import { readlinkSync } from 'node:fs'
import { test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { runForStdout } from '../../support/harness/run.js'
import { Site } from './releases.js'

test('rollback: restores the previous code and settings, and loses no request', async (t) => {
  const site = new Site(t)
  const files = (name: string, kids: number) => ({
    'server.js': `const { FROM_ENV, FROM_FILE } = process.env
      require('node:http').createServer((req, res) => res.end(['${name}', FROM_ENV, FROM_FILE].join())).listen(0)`,
    'preforkd.config.cjs': `process.env.FROM_FILE ??= '${name}'
      module.exports = { app: 'server.js', kids: ${kids}, env: { FROM_ENV: '${name}' } }`,
  })
  site.link('one', files('one', 2))
  const run = await site.start([], site.inside)
  site.link('two', files('two', 1))
  t.match(await site.ctl('reload'), /^reloaded/)
  const [one, two] = [site.path('one'), site.path('two')]
  t.match(await site.ctl('status'), `release     ${two}; previous: ${one}\n`)

  const answers: string[] = []
  let isDone = false
  t.teardown(() => {
    isDone = true
  })
  const client = (async () => {
    while (!isDone) {
      const { failed, text } = await sendRequest(run)
      answers.push(failed ?? text)
    }
  })()
  await waitUntil(() => answers.length > 0, 'an answer')
  t.match(
    await runForStdout(t, ['rollback', '--control', site.path('control')]),
    `rolled back to ${one}; ${site.current} was not changed and still points to ${two}, which the next reload, upgrade or restart deploys`,
  )
  const before = answers.length
  await waitUntil(() => answers.length > before + 5, 'more answers')
  isDone = true
  await client
  t.same([...new Set(answers)], ['two,two,two', 'one,one,one'])
  t.match(await site.status(), { maxKids: 2, release: { current: one, previous: two, next: two } })
  t.equal(readlinkSync(site.current), 'two')

  t.match(await site.ctl('reload'), /^reloaded/)
  t.equal((await sendRequest(run)).text, 'two,two,two', 'the next reload follows the symlink')
  await run.stop(t)
})
