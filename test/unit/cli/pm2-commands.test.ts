/** The everyday commands of pm2: each works, or says in one line what to type. */

import { test } from 'tap'
import { parseFlags } from '../../../src/cli/flags.js'
import { normalizeArgs } from '../../../src/cli/normalize-args.js'
import { describeMisplacedFlags } from '../../../src/cli/pm2-commands.js'
import { resolveArgs } from '../../../src/cli/resolve-args.js'

const cwd = '/nonexistent'

test('pm2 commands: those with an equivalent run it', async (t) => {
  for (const [typed, expected] of [
    ['delete api', 'ctl stop api'],
    ['delete all', 'ctl stop all'],
    ['describe api', 'ctl status --all api'],
    ['show api', 'ctl status --all api'],
    ['kill', 'ctl stop --name all'],
    ['jlist', 'list --json'],
    ['start -n api server.js', '--name api server.js'],
  ] as const) {
    t.strictSame(normalizeArgs(typed.split(' '), cwd), expected.split(' '), typed)
  }
})

test('pm2 commands: an unsupported command or flag gets a one-line error with what to type instead', async (t) => {
  for (const [typed, advice] of [
    ['save', 'preforkd startup --install'],
    ['resurrect', 'preforkd start NAME'],
    ['scale api 4', 'put kids: 4 in the configuration and type preforkd reload api'],
    ['scale api +1', 'only maxKids if the pool autoscales'],
    ['scale api -2', 'preforkd ctl resize -1 --name api'],
    ['env 0', 'preforkd ctl kids --name NAME'],
    ['pid api', 'preforkd ctl kids --name api'],
    ['reset api', 'counters cannot be reset'],
    ['sendSignal SIGUSR2 api', 'preforkd ctl signal KID USR2 --name api'],
    ['install pm2-logrotate', 'a daemon rotates its log'],
    ['reload ecosystem.config.js --update-env', 'edit preforkd.config.mjs'],
    ['restart ecosystem.config.js --env production', 'preforkd migrate --env production ecosystem'],
    ['flush api', 'preforkd describe api'],
    ['startOrReload ecosystem.config.js', 'preforkd --daemon && preforkd reload'],
    ['start --max-memory-restart 1G server.js', 'use --max-rss'],
  ] as const) {
    const error = t.throws(() => parseFlags(normalizeArgs(typed.split(' '), cwd))) as Error
    t.match(error.message, advice)
    t.notMatch(error.message, '\n')
  }
})

test('pm2 commands: an app or an installed command of that name still runs', async (t) => {
  const directory = t.testdir({ 'save.js': '', kill: { 'index.js': '' } })
  for (const word of ['save', 'kill']) t.strictSame(normalizeArgs([word], directory), [word])
  const expand = () => ({ nodeFlags: [], appAndArgs: ['/bin/show.js'] })
  t.strictSame(normalizeArgs(['show'], cwd, expand), ['/bin/show.js'])
})

test('pm2 commands: "start npm --name api -- run start" gets an error with the equivalent command', async (t) => {
  const directory = t.testdir({ 'package.json': '{ "scripts": { "start": "node a.js" } }' })
  await t.rejects(resolveArgs('start npm --name api -- run start'.split(' '), directory), {
    message: /: type preforkd --daemon --name api npm run start$/,
  })
})

test('pm2 commands: starting an ecosystem file never advises overwriting an existing configuration', async (t) => {
  const pm2Files = { 'ecosystem.config.js': "module.exports = { apps: [{ script: 'a.js' }] }" }
  const directory = t.testdir({
    fresh: pm2Files,
    migrated: { ...pm2Files, 'preforkd.config.mjs': 'export default {}' },
  })
  const start = (folder: string) =>
    resolveArgs(['start', 'ecosystem.config.js'], `${directory}/${folder}`)
  await t.rejects(start('fresh'), { message: /> preforkd.config.mjs, .* preforkd --daemon$/ })
  await t.rejects(start('migrated'), { message: /^[^>]*reads preforkd.config.mjs instead[^>]*$/ })
})

test("describeMisplacedFlags: warns about pm2-style flags among the app's arguments, up to --", async (t) => {
  for (const [args, expected] of [
    ['--name api -i 1', '--name and -i'],
    ['--port 1 --instances=2', '--instances'],
    ['--namespace a -in --port 1', undefined],
    ['-- --name api', undefined],
  ] as const) {
    const warning = describeMisplacedFlags('app.js', args.split(' '))
    t.equal(warning && /the app gets (.*?),/.exec(warning)?.[1], expected, args)
  }
})
