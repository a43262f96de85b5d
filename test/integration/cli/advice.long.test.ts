/** What a user is told after a mistake or a killed daemon. */

import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { exitCodes } from '../../../src/common/errors.js'
import { Account, appSource, pidIn } from './account.js'

const file = 'preforkd.config.json'
const shop = { name: 'shop', app: 'server.cjs', kids: 1 }

test('a mistyped command writes nothing into the log of the running server', async (t) => {
  const account = new Account(t, { 'server.cjs': appSource })
  account.write(file, { ...shop, logFile: 'server.log', retryStart: 'on' })
  const pid = pidIn(await account.output(['--daemon']))
  for (const args of [['history'], ['start', 'history'], ['--daemon', 'history', 'all']]) {
    const { exit, stderr } = await account.run(args)
    t.equal(exit, exitCodes.kidsCannotStart, args.join(' '))
    t.match(stderr, /history does not exist, and history is not a command: see preforkd --help\n$/)
  }
  await account.output(['stop'])
  const lines = readFileSync(account.path('server.log'), 'utf8').trim().split('\n')
  const records = lines.map((line) => JSON.parse(line)).filter((record) => record.kid === undefined)
  t.strictSame([...new Set(records.map((record) => record.pid))], [pid], 'one parent has written')
})

test('a bare word still runs an app without its extension, or waits with --retry-start', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  await account.output(['--check', '--kids', '1', 'server'])
  const run = account.start('--retry-start --retry-delay 10ms --listen 0 --kids 1 later'.split(' '))
  await run.logged(/later does not exist/)
  account.write('later.js', appSource)
  await run.ready()
  await run.stop(t)
})

test('an app or handler that is missing under chdir: the error says where its path starts', async (t) => {
  const account = new Account(t, { 'etc/current/server.cjs': appSource })
  account.write(`etc/${file}`, { ...shop, chdir: 'current' })
  const advice = (option: string, base: string) =>
    `does not exist: the path of ${option} starts at ${base}, not at chdir\n`
  for (const [args, expected] of [
    [['--config', `etc/${file}`], advice('app', account.path('etc'))],
    [['--chdir', 'etc', '--handler', 'h.js', '--check'], advice('handler', account.project)],
    [['--chdir', 'etc', 'etc/missing.cjs'], /missing\.cjs does not exist\n$/],
  ] as const) {
    t.match(
      await account.run(args),
      { exit: exitCodes.kidsCannotStart, stderr: expected },
      args.join(' '),
    )
  }
})

test('a killed daemon is named by status and list --all, until it is started again', async (t) => {
  const account = new Account(t, { 'server.cjs': appSource })
  account.write(file, shop)
  account.write('../blog/package.json', {})
  const inBlog = { cwd: account.path('../blog') }
  const pid = pidIn(await account.output(['--daemon']))
  process.kill(pid, 'SIGKILL')
  await account.waitUntilEmpty()

  const note = 'ran earlier, but not found now: shop; if it is down, type preforkd start shop\n'
  t.match(await account.run(['status']), { exit: 3, stderr: note })
  t.notMatch((await account.run(['status'], inBlog)).stderr, 'shop', 'not in another project')
  t.match(await account.run(['list', '--all'], inBlog), { exit: 3, stderr: note })
  t.notMatch((await account.run(['list'])).stderr, 'shop', 'only with --all')

  await account.output(['start', 'shop'])
  for (const args of [['status'], ['list', '--all'], ['stop']])
    t.match(await account.run(args), { exit: 0, stderr: /^$/ }, args.join(' '))
})

test('migrate: a value in Latin-1 gets a warning that names the file', async (t) => {
  const account = new Account(t, { 'server.cjs': appSource })
  const text = 'apps:\n  - script: server.cjs\n    env: { CITY: Z\u00fcrich }\n'
  writeFileSync(account.path('apps.yml'), text, 'latin1')
  t.match(await account.run(['migrate', 'apps.yml']), {
    exit: 0,
    stderr: /apps\.yml has invalid characters: save it as UTF-8/,
  })
})
