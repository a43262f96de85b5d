/**
 * `preforkd startup` without systemd. `npm run suite -- outside startup` runs its units for real.
 */

import { execFileSync, spawnSync } from 'node:child_process'
import { dirname } from 'node:path'
import { test } from 'tap'
import { removeDaemonFlag } from '../../../src/cli/flags.js'
import { renderUnit, type SystemdUnitPlan } from '../../../src/cli/startup/unit.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { Options } from '../../../src/options/registry.js'
import { Account } from './account.js'

const plan: SystemdUnitPlan = {
  name: 'preforkd-shop',
  user: undefined,
  directory: '/srv/shop',
  command: ['/node', '/main.js'],
  args: [],
  variables: {},
  serverOptions: [parseOptions({ handler: '/h.js', control: 'on' })],
  hasServerList: false,
}

function settingOf(unit: string, name: string): string | undefined {
  return new RegExp(`^${name}=(.*)$`, 'm').exec(unit)?.[1]
}

test('renderUnit: derives the systemd settings from the user, the command and the options', async (t) => {
  const servers = (...list: object[]) => ({
    serverOptions: list.map((options) =>
      parseOptions({ handler: '/h.js', control: 'on', ...options }),
    ),
  })
  const rows: [changes: Partial<SystemdUnitPlan>, setting: string, expected: string | undefined][] =
    [
      [{}, 'User', undefined],
      [{}, 'Requires', 'basic.target'],
      [{ user: 'www' }, 'Requires', 'sysinit.target'],
      [{}, 'Conflicts', 'shutdown.target'],
      [{}, 'WantedBy', 'default.target'],
      [{ user: 'www' }, 'User', 'www'],
      [{ user: 'www' }, 'WantedBy', 'multi-user.target'],
      [{ user: 'a%h' }, 'User', 'a%%h'],
      [{ command: ['/a b/5%'] }, 'ExecStart', '"/a b/5%%"'],
      [{ command: ["/o'b$"] }, 'ExecStart', `/bin/sh -c "exec \\"$$@\\"" sh "/o'b$$"`],
      [{ args: [';'] }, 'ExecStart', '/node /main.js ";"'],
      [{ directory: '/a b/5%' }, 'WorkingDirectory', '/a b/5%%'],
      [
        { args: ['a b', '$X%', '"\\', ''] },
        'ExecStart',
        '/node /main.js "a b" "$$X%%" "\\"\\\\" ""',
      ],
      [{ variables: { A: '$b\nc' } }, 'Environment', '"A=$b\\u000ac"'],
      [{}, 'ExecReload', '/node /main.js ctl reload --pid $MAINPID'],
      [servers({ control: '/c' }), 'ExecReload', '/node /main.js ctl reload --control /c'],
      [servers({}, { stopDelay: '5s', stopTimeout: '1m' }), 'TimeoutStopSec', '75'],
      [
        servers({ canary: '10m', readyTimeout: '10s', stopTimeout: '20s' }),
        'TimeoutStartSec',
        'infinity',
      ],
    ]
  for (const [changes, setting, expected] of rows) {
    t.equal(settingOf(renderUnit({ ...plan, ...changes }), setting), expected, setting)
  }
  t.throws(() => renderUnit({ ...plan, ...servers({ control: 'off' }) }), /the control socket/)
  t.throws(() => renderUnit({ ...plan, directory: '/a\nb' }), /cannot use the directory/)
})

test('renderUnit: no field can inject a line or a % specifier into the systemd unit', async (t) => {
  const lineCount = renderUnit({ ...plan, user: 'www' }).split('\n').length + 1
  for (const text of ['\nUser=root', '\r', '\\', '%h', '"', "'", ' ', '\x1b', '\x85', '\uffff']) {
    const fields: Partial<SystemdUnitPlan>[] = [
      { user: `a${text}` },
      { directory: `/a${text}` },
      { command: [`/a${text}`, `/b${text}`] },
      { args: [text] },
      { variables: { [`A${text}`]: text } },
      { serverOptions: [{ ...(plan.serverOptions[0] as Options), control: `/a${text}` }] },
    ]
    for (const field of fields) {
      let unit: string
      try {
        unit = renderUnit({ ...plan, user: 'www', variables: { A: 'a' }, ...field })
      } catch (error) {
        t.match(error, { exitCode: 2 })
        continue
      }
      t.equal(unit.split('\n').length, lineCount)
      t.notMatch(unit.replaceAll('%%', ''), /%|\\\n|[^\P{Cc}\n]|\uffff/u, JSON.stringify(text))
    }
  }
})

test("removeDaemonFlag: keeps an option's value and the arguments of the app", async (t) => {
  const rows = {
    '-d': '',
    'start -d': '',
    '--kids 2 --daemon a.js -d': '--kids 2 a.js -d',
    '--name -d -d a.js': '--name -d a.js',
    '--single -d a.js': '--single a.js',
    '-d status': 'start status',
    'start -d npm start': 'start npm start',
  }
  for (const [typed, expected] of Object.entries(rows)) {
    t.equal(removeDaemonFlag(typed.split(' ')).join(' '), expected, typed)
  }
})

test('startup command: prints a unit for a list, with this Node.js and no secrets', async (t) => {
  const servers = ['api', 'web'].map((name) => ({ name, app: 'a.js' }))
  const account = new Account(t, { 'a.js': '', 'preforkd.config.json': JSON.stringify(servers) })
  const env = { NODE_ENV: 'production', DATABASE_URL: 'secret' }
  const unit = await account.output(['startup'], { env })
  t.equal(settingOf(unit, 'WorkingDirectory'), account.project)
  t.match(settingOf(unit, 'ExecStart'), process.execPath)
  t.match(settingOf(unit, 'Environment'), `PATH=${dirname(process.execPath)}:`)
  t.match(unit, '\nEnvironment=NODE_ENV=production\n')
  t.notMatch(unit, 'secret')
})

test('startup command: mistakes are reported before a unit is written', async (t) => {
  const account = new Account(t, { 'a.js': '' })
  const rows: [args: string, exit: number, stderr: RegExp][] = [
    ['', 2, /has no configuration file: name the app/],
    ['--kids x a.js', 2, /--kids must be/],
    ['--check a.js', 2, /needs a command that runs a server/],
    ['--kids 2 --unit a a.js', 2, /put --unit directly after startup/],
    ['--unit ../a a.js', 2, /--unit must be/],
  ]
  for (const [args, exit, stderr] of rows) {
    const run = await account.run(['startup', ...args.split(' ').filter(Boolean)])
    t.match(run, { exit, stderr, stdout: /^$/ }, args)
  }
})

test('startup: the boot does not wait for the unit of an app that cannot start', {
  skip: spawnSync('systemd-analyze', ['--version']).status !== 0 && 'needs systemd',
}, async (t) => {
  const unit = renderUnit({ ...plan, user: 'nobody', directory: '/', command: ['/bin/true'] })
  const units = t.testdir({
    'shop.service': unit,
    'boot.target': '[Unit]\nWants=shop.service\n',
  })
  // This only prints the units of a boot. It needs no running systemd.
  const dump = execFileSync('systemd-analyze', ['verify', '--man=no', `${units}/boot.target`], {
    env: { ...process.env, SYSTEMD_LOG_LEVEL: 'debug' },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  t.match(dump, /Wants: shop\.service/)
  t.notMatch(dump, /After: shop\.service/)
})
