/** The reload check on a release that fails only some of its requests. */

import { type Test, test } from 'tap'
import { Connection, sendRequest } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { Site } from './releases.js'

/** A release that answers 500 on one path. */
const failingOn = (path: string) => ({
  'server.js': `require('node:http')
    .createServer((req, res) => res.writeHead(req.url === '${path}' ? 500 : 200).end())
    .listen(0)`,
})

async function start(t: Test, failingPath: string, flags = ['--kids', '2']) {
  const site = new Site(t)
  site.link('one', failingOn(failingPath))
  const run = await site.start([...flags, 'current/server.js'])
  const reload = (...args: string[]) =>
    new CliRun(t, ['reload', '--control', site.path('control'), ...args])
  return { site, run, reload }
}

/** Calls `send` 40 times, and then for as long as the action runs. */
async function underTraffic<Result>(
  send: (count: number) => Promise<unknown>,
  action: () => Promise<Result>,
): Promise<Result> {
  let count = 0
  while (count < 40) await send(count++)
  let isDone = false
  const result = action().finally(() => {
    isDone = true
  })
  while (!isDone && count < 200_000) await send(count++)
  return result
}

for (const flags of [['--kids', '2'], ['--single']])
  test(`reload ${flags.join(' ')}: rejects a release that fails every upload, 2 requests in 5`, async (t) => {
    const { site, run, reload } = await start(t, '/none', flags)
    site.link('two', failingOn('/upload'))
    const { exitCode, stderr } = await underTraffic(
      (count) => sendRequest(run, count % 5 < 2 ? '/upload' : '/'),
      async () => {
        const command = reload()
        return { exitCode: await command.end(t), stderr: command.stderr }
      },
    )
    t.equal(exitCode, 1)
    t.match(stderr, /two failed the check, because \d+ of \d+ requests failed .* GET \/upload/)
    await run.stop(t)
  })

test('reload: a bot on a route that both releases fail does not reject a release', async (t) => {
  const { site, run } = await start(t, '/broken')
  let bot: Connection | undefined
  const send = (count: number) => {
    if (count % 10 !== 0) return sendRequest(run, '/')
    if (!bot?.isReusable) bot = new Connection(run)
    return bot.request('/broken')
  }
  for (let left = 3; left > 0; left--)
    t.match(await underTraffic(send, () => site.ctl('reload')), /^reloaded/)
  bot?.disconnect()
  await run.stop(t)
})

test('reload: a release that is deployed with more failures is said to have done worse', async (t) => {
  const { site, run, reload } = await start(t, '/none')
  site.link('two', failingOn('/upload'))
  const command = reload('--canary', '10m')
  await run.logged(/^canary: generation 2 runs/)
  // No more requests than that, because ten failures would reject the release.
  const statuses = new Set<number | undefined>()
  await waitUntil(async () => {
    statuses.add((await sendRequest(run, '/upload')).status)
    return statuses.has(200) && statuses.has(500)
  }, 'a request to each release')
  await waitUntil(async () => {
    const { canary } = await site.status()
    return canary !== null && canary.new.errors > 0 && canary.old.requests > 0
  }, 'both requests to be counted')
  await site.ctl('promote')
  t.equal(await command.end(t), 0)
  t.match(command.stdout, /two did worse than the old release: .*; \d+ of \d+ requests failed/)
  await run.logged(/^generation 2 was promoted: it did worse than the old release/)
  await run.stop(t)
})
