/**
 * Tests the migration of pm2 ecosystem files: each field becomes an option or a note, and apps that
 * are not servers are skipped.
 */

import { execFileSync } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { type Test, test } from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import { findTodoComments } from '../../../../src/tools/migrate/generate-config.js'
import { type MigrateFlags, migrate } from '../../../../src/tools/migrate/migrate.js'
import { isPlainLine } from '../../../support/harness/hostile-input.js'

/** Migrates a file, and returns the configuration without its first line, or the error message. */
async function migrateText(
  t: Test,
  text: string,
  { name = 'ecosystem.config.cjs', more = {}, ...flags }: MigrateFlags & FixtureFiles = {},
): Promise<string> {
  const directory = t.testdir({ [name]: text, ...more })
  try {
    const written = await migrate(join(directory, name), flags)
    t.match(written, `// Generated from ${name} by preforkd migrate.`)
    return written
      .slice(written.indexOf('\n') + 1)
      .replaceAll(directory, 'HERE')
      .replaceAll(/ \/\S*node \/\S*\/dist\/cli\/main\.js ctl/g, ' preforkd ctl')
  } catch (error) {
    return (error as Error).message.replaceAll(directory, 'HERE')
  }
}

/** The name of the ecosystem file, and other files to put next to it. */
interface FixtureFiles {
  readonly name?: string
  readonly more?: object
}

/** Migrates a single app. It uses YAML, which includes JSON and needs no child process. */
function migrateApp(
  t: Test,
  fields: object,
  options: MigrateFlags & FixtureFiles = {},
): Promise<string> {
  const name = 'ecosystem.config.yml'
  return migrateText(t, JSON.stringify({ apps: [fields] }), { name, ...options })
}

test('migrate: guesses from code, port, mode and name whether an app listens', async (t) => {
  const server = "require('node:http').createServer().listen(80)"
  const timer = 'setInterval(() => {}, 1000)'
  const client = `require('pg')\n${timer}`
  const port = { env: { PORT: 3_000 } }
  for (const [fields, more, expected] of [
    [{}, { 'a.js': server }, 'server'],
    [{}, { 'a.js': "import './b.js'", 'b.ts': server }, 'server'],
    [{ name: 'bot' }, { 'a.js': server }, 'server?'],
    [{}, { 'a.js': timer }, 'off?'],
    [{}, { 'a.js': `${timer}\n// ${server}` }, 'off?'],
    [port, { 'a.js': timer }, 'off?'],
    [{}, { 'a.js': client }, 'off?'],
    [{ instances: 1 }, { 'a.js': client }, 'off?'],
    [{ script: 'dist/a.js' }, { src: { 'a.ts': client } }, 'off?'],
    [port, { 'a.js': client }, 'server?'],
    [{ args: '--port 80' }, { 'a.js': client }, 'server?'],
    [{ instances: 2 }, { 'a.js': client }, 'server?'],
    [{ name: 'api' }, { 'a.js': client }, 'server?'],
    [{}, { 'a.js': "require('sails').lift()" }, 'server?'],
    [{}, { 'a.js': "require('./missing')" }, 'server?'],
    [{}, { 'a.js': "import '@/start'" }, 'server?'],
    [{}, { 'a.js': 'require(process.argv[2])' }, 'server?'],
    [{}, { 'a.js': 'require(name)', 'package.json': '{}', b: { 'c.js': client } }, 'off?'],
    [{}, { 'a.js': 'require(name)', 'package.json': '{}', b: { 'c.js': server } }, 'server?'],
    [{}, { 'a.js': '' }, 'server?'],
    [{ name: 'robotics' }, {}, 'server?'],
    [{ name: 'mail-worker' }, {}, 'off?'],
    [{ script: 'mailQueue.js' }, {}, 'off?'],
    [{ name: 'worker', port: 3_000 }, {}, 'server?'],
    [{ name: 'job-board', exec_mode: 'cluster' }, {}, 'server?'],
  ] as const) {
    const written = await migrateApp(t, { script: 'a.js', ...fields }, { more })
    const decision = written.includes("listen: 'off',") ? 'off' : 'server'
    const mark = written.includes('// GUESS listen: ') ? '?' : ''
    t.equal(decision + mark, expected, JSON.stringify([fields, more]))
  }
})

test('migrate: one instance becomes single, unless the file asks for cluster mode', async (t) => {
  for (const [fields, expected] of [
    [{}, 'single: true'],
    [{ instances: 1 }, 'single: true'],
    [{ exec_mode: 'fork' }, 'single: true'],
    [{ exec_mode: 'fork_mode', instances: '1' }, 'single: true'],
    [{ name: 'mail-worker' }, 'single: true'],
    [{ exec_mode: 'fork', instances: 2 }, 'kids: 2'],
    [{ exec_mode: 'cluster' }, 'kids: 1'],
    [{ exec_mode: 'cluster_mode', instances: 1 }, 'kids: 1'],
    [{ autorestart: false, cron_restart: '0 * * * *' }, undefined],
  ] as const) {
    const written = await migrateApp(t, { script: 'a.js', ...fields })
    const sizes = written.match(/(?<=^ +)(single|kids): \w+/gm)
    t.equal(sizes?.join(), expected, JSON.stringify(fields))
    t.equal(written.includes('for overlapping reloads'), expected === 'single: true')
  }
})

test('migrate: drops wait_ready if the code never sends the message', async (t) => {
  const migrateCode = (code: string) =>
    migrateApp(t, { script: 'a.js', wait_ready: true }, { more: { 'a.js': code } })
  t.match(await migrateCode('process.send?.("ready")'), "waitReady: 'on',")
  const written = await migrateCode('start()')
  t.notMatch(written, "waitReady: 'on',")
  t.match(written, '// GUESS wait_ready: omitted, because its code has no process.send')
})

test('migrate: a cluster-mode app whose own code forks gets clusterPrimary off', async (t) => {
  const forkingSource = 'if (cluster.isPrimary) cluster.fork()'
  for (const [fields, more, isSet] of [
    [{ exec_mode: 'cluster' }, { 'a.js': forkingSource }, true],
    [{ instances: 2 }, { 'a.js': "import './b.js'", 'b.ts': forkingSource }, true],
    [{ instances: 2 }, { 'a.js': "const { fork } = require('node:cluster')" }, true],
    [{ instances: 2, exec_mode: 'fork' }, { 'a.js': forkingSource }, false],
    [{ instances: 2 }, { 'a.js': 'if (cluster.isMaster) sendMail()' }, true],
    [{}, { 'a.js': forkingSource }, false],
    [
      { instances: 2 },
      { 'a.js': `require('./a'); child_process.fork('b')\n// ${forkingSource}` },
      false,
    ],
    [{ instances: 2 }, {}, false],
  ] as const) {
    const written = await migrateApp(t, { script: './a.js', ...fields }, { more })
    const title = JSON.stringify([fields, more])
    t.equal(written.includes("clusterPrimary: 'off'"), isSet, title)
    t.equal(written.includes('// clusterPrimary: the app calls cluster.fork()'), isSet, title)
  }
})

test('migrate: converts a typical app', async (t) => {
  const fields = {
    name: 'shop',
    script: './dist/server.js',
    args: '--title "My shop"',
    instances: 'max',
    exec_mode: 'cluster',
    watch: false,
    autorestart: true,
    node_args: '--max-old-space-size=512',
    max_memory_restart: '500M',
    max_restarts: 9,
    wait_ready: true,
    listen_timeout: 20_000,
    kill_timeout: '5000',
    cron: '0 3 * * *',
    out_file: './out.log',
    error_file: '/dev/null',
    time: true,
    invented: 1,
    env: { NODE_ENV: 'test', PORT: 3_000 },
    env_production: { NODE_ENV: 'production' },
  }
  t.equal(
    await migrateApp(t, fields),
    `
import { availableParallelism } from 'node:os'

export default {
  name: 'shop',
  app: './dist/server.js',
  appArgs: ['--title', 'My shop'],
  nodeArgs: ['--max-old-space-size=512'],
  kids: availableParallelism(),
  maxRss: '500MiB',
  stopTimeout: '5s',
  waitReady: 'on',
  retryStart: 'on',
  stopSignal: 'SIGINT',
  killChildren: 'on',
  logFile: './out.log',
  env: { NODE_ENV: 'test', PORT: '3000' },
  // TODO cron_restart: add this to your crontab: 0 3 * * * preforkd ctl --name shop reload
  // GUESS listen: a server, because it has a port; set listen to 'off' if it opens no port
  // GUESS wait_ready: remove waitReady if the app never calls process.send('ready')
  // script: the file does not exist here: build or install it before you start
  // max_restarts: a kid that exits is restarted with backoff, and preforkd never gives up
  // listen_timeout: an app has no time limit for its start; see readyTimeout
  // time: the log is JSON, with a timestamp in each line
  // invented: omitted, because pm2 ignores it too
  // error_file: all output goes to a single log: see logFile
  // env_production: to use this one, add --env production to migrate
}
`,
  )
  const production = await migrateApp(t, fields, { env: 'production' })
  t.match(production, "env: { NODE_ENV: 'production', PORT: '3000' }")
  t.match(await migrateApp(t, fields, { env: 'none' }), /^no app in .* has env_none$/)
})

test('migrate: translates each pm2 field to an option or a note', async (t) => {
  const free = `Math.max(1, availableParallelism() - ${availableParallelism()})`
  for (const [fields, written] of [
    [{ instances: 0 }, 'kids: availableParallelism(),'],
    [{ instances: -availableParallelism() }, `kids: ${free},`],
    [{ instances: '4' }, 'kids: 4,'],
    [
      {},
      "name: 's',\n  app: './s.js',\n  single: true,\n  retryStart: 'on',\n  stopSignal: 'SIGINT',\n  killChildren: 'on',\n",
    ],
    [{ instances: 'MAX' }, 'kids: availableParallelism(),'],
    [{ max_memory_restart: 'much' }, '// TODO max_memory_restart: omitted, because maxRss must be'],
    [{ max_memory_restart: 2_000_000 }, 'maxRss: 2000000,'],
    [{ maxMemoryRestart: '1G' }, "maxRss: '1GiB',"],
    [{ listen_timeout: 3_000 }, '// listen_timeout: an app has no time limit'],
    [{ uid: 'www', gid: 33 }, "user: 'www',\n  group: 33,"],
    [{ cwd: '/srv/shop' }, "app: '/srv/shop/s.js',\n  chdir: '/srv/shop',"],
    [
      { 'a\nthrow 1': 1, constructor: 1 },
      '// a throw 1, constructor: omitted, because pm2 ignores',
    ],
    [{ args: `--a="b c" 'd e'` }, String.raw`appArgs: ["--a=\"b c\"", 'd e'],`],
    [{ script: 'node s.js', args: 'a' }, '// args: omitted, because pm2 ignores them'],
    [{ script: undefined, command: 'c.js' }, "app: './c.js',"],

    [{ port: 80, env: { PORT: 1 } }, "env: { PORT: '80' }"],
    [{ env: { 'a-b': "it's" } }, "env: { 'a-b': \"it's\" }"],
    [{ env: { A: { b: 5 }, C: [1] } }, String.raw`env: { A: "{\"b\":5}", C: '[1]' }`],
    [{ env: { PREFORKD_A: 1, B: 2 } }, /env: { B: '2' }.*TODO PREFORKD_A: omitted, because/s],
    [{ env: { A: '' } }, '// A: an empty value removes the variable'],
    [{ env: { A: null } }, '// A: omitted, because it has no value'],
    [{ env_file: '.env' }, /^(?!.*envFile:).*\/\/ env_file: omitted, because pm2 ignores it/s],
    [{ filter_env: ['AWS_'] }, '// TODO filter_env: kids inherit all variables'],
    [{ instance_var: 'ID' }, "env: { NODE_APP_INSTANCE: '' }"],
    [
      { instance_var: 'ID' },
      '// TODO instance_var: it is not set: if the app needs the number, read NODE_APP_INSTANCE',
    ],
    [{ instance_var: 'NODE_APP_INSTANCE' }, /^(?!.*(instance_var|env:))/s],

    [{ cwd: 'a', node_args: '-r ./b.js' }, "nodeArgs: ['-r', './a/b.js'],"],
    [{ cwd: 'a', node_args: '--import=./b.js' }, "nodeArgs: ['--import=./a/b.js'],"],
    [{ cwd: 'a', node_args: '--report-dir b' }, "nodeArgs: ['--report-dir', './a/b'],"],
    [{ cwd: 'a', node_args: '--env-file=b --env-file c' }, "envFile: ['./a/b', './a/c'],"],
    [{ cwd: 'a', script: 'node --env-file-if-exists b s.js' }, "envFileIfExists: './a/b',"],
    [{ node_args: '--inspect --expose-gc' }, "nodeArgs: ['--expose-gc'],\n  inspectKids: 'on',"],
    [{ node_args: '--inspect=0.0.0.0:9000' }, "inspectKids: '0.0.0.0:9000',"],
    [{ node_args: '--inspect-brk --expose-gc' }, /\['--expose-gc'\].*TODO node_args: omitted/s],
    [{ source_map_support: true }, "nodeArgs: ['--enable-source-maps']"],
    [{ interpreter: 'tsx' }, "nodeArgs: ['--import', 'tsx']"],
    [{ interpreter: 'npx', interpreter_args: 'tsx' }, "nodeArgs: ['--import', 'tsx']"],
    [
      { interpreter: './node_modules/.bin/ts-node', interpreter_args: '-P a.json' },
      /nodeArgs: \['--require', 'ts-node\/register'\],.*env: { TS_NODE_PROJECT: 'a.json' }/s,
    ],
    [{ interpreter: '/opt/18/node' }, /TODO interpreter: .* run it with \/opt\/18\/node/],
    [{ script: '/opt/18/node s.js' }, /TODO interpreter: .* run it with \/opt\/18\/node/],
    [{ interpreter: 'node@18' }, /TODO interpreter: .* run it with node@18/],
    [{ interpreter: process.execPath }, /^(?!.*interpreter)/s],

    [{ autorestart: false }, "single: true,\n  autoRestart: 'off',\n  stopSignal"],
    [{ max_restarts: 0 }, "autoRestart: 'off',"],
    [{ restart_delay: 3_000 }, "retryStart: 'on',\n  retryDelay: '3s',\n  restartDelay: '3s',"],
    [{ restart_delay: 3_000, name: 'job' }, /^(?!.*only after a crash).*autoRestart: 'always'/s],
    [{ stop_exit_codes: [0], name: 'job' }, /^(?!.*'always')/s],
    [{ restart_delay: 3_000, exp_backoff_restart_delay: 100 }, /^(?!.*retryDelay)/s],
    [{ stop_exit_codes: [0] }, '// TODO stop_exit_codes: the app is restarted after these too'],
    [{ treekill: false }, /^(?!.*killChildren)/s],
    [{ cron_restart: '0 0 3 * * *' }, 'crontab: 0 3 * * * preforkd'],
    [{ cron_restart: '0 3 * jan FRI-SUN' }, 'crontab: 0 3 * 1 5-7 preforkd'],
    [{ cron_restart: '0 3 ? * 1' }, /TODO cron_restart: pm2 replaced \?.*crontab: 0 3 \* \* 1 /s],
    [{ cron_restart: '@daily reboot;' }, /^(?!.*crontab).*TODO cron_restart: omitted, because/s],
    ...['30 0 3 * * *', '0 3 L * *', '0 3 * * 5#2', '5/20 * * * *', '0 3 1-7 * 1'].map(
      (cron) => [{ cron }, `TODO cron_restart: crontab(5) cannot express ${cron}, so`] as const,
    ),
    [{ cron_restart: 0 }, /^(?!.*cron)/s],

    [{ log_file: 'a#/b' }, "mkdirSync(new URL('./a%23', import.meta.url), { recursive: true })"],
    [{ pid_file: '/run/a/pid' }, "mkdirSync('/run/a', { recursive: true })"],
    [
      { out_file: '/dev/stdout' },
      /^(?!.*logFile:).*\/\/ out_file: all output goes to a single log/s,
    ],
  ] as const) {
    t.match(await migrateApp(t, { script: 's.js', ...fields }), written, JSON.stringify(fields))
  }
})

test('migrate: server names are valid and unique, in any script', async (t) => {
  const long = 'x'.repeat(40)
  const names = ['商城', '后台', '🚀', '🐢', `${long}a`, `${long}b`]
  const text = JSON.stringify(names.map((name) => ({ name, script: 's.js' })))
  const written = await migrateText(t, text, { name: 'pm2.json' })
  t.same(written.match(/(?<=name: ').*(?=')/g), [
    '商城',
    '后台',
    'app',
    'app-2',
    'x'.repeat(32),
    `${'x'.repeat(30)}-2`,
  ])
  t.match(written, '// name: was 🐢, but')
})

test('migrate --env: merges deploy.NAME.env, and honors append_env_to_name', async (t) => {
  const text = JSON.stringify({
    apps: [{ script: 's.js', append_env_to_name: true, env: { A: 'app' } }],
    deploy: { live: { env: { A: 'deploy', B: 'deploy' } } },
  })
  const written = await migrateText(t, text, { name: 'pm2.json', env: 'live' })
  t.match(written, "name: 's-live',")
  t.match(written, "env: { A: 'app', B: 'deploy' },")
})

test('migrate: YAML, a byte order mark and CRLF give the same result as JSON', async (t) => {
  const json = '{\n"apps": [{ "script": "s.js", "instances": 2, "env": { "A": "b" } }]\n}\n'
  const yaml =
    'base: &base\n  instances: 2\napps:\n  - script: s.js\n    <<: *base\n    env:\n      A: b\n'
  const expected = await migrateText(t, json, { name: 'a.json' })
  t.match(expected, "env: { A: 'b' },")
  for (const [name, text] of [
    ['a.JSON', json],
    ['a.yml', yaml],
    ['a.YAML', yaml],
  ] as const) {
    t.equal(
      await migrateText(t, `\ufeff${text.replaceAll('\n', '\r\n')}`, { name }),
      expected,
      name,
    )
  }
})

test('migrate: resolves npm scripts, bins and interpreters to the Node.js app', async (t) => {
  const extraFiles = {
    'package.json': JSON.stringify({
      scripts: {
        start: 'cross-env NODE_ENV=production node -r ./a.js server.js --fast',
        site: 'next start -p 80',
        nest: 'node dist/main',
        loop: 'npm run loop',
        both: 'node a.js & node b.js',
        prenest: 'nest build',
        dev: 'nodemon server.js',
      },
    }),
    node_modules: {
      next: { 'package.json': '{"bin":{"next":"./dist/next"}}', dist: { next: '' } },
      nodemon: { 'package.json': '{"bin":"cli.js"}', 'cli.js': '' },
    },
    'version.js': 'console.log(process.env.npm_package_version)',
    bin: { www: '#!/usr/bin/env node\n', tool: '#!/bin/sh\n', binary: '\x7fELF\0' },
  }
  for (const [fields, written] of [
    [{ script: 'npm', args: 'start' }, "app: './server.js',\n  appArgs: ['--fast'],"],
    [{ script: 'npm', args: 'start' }, "nodeArgs: ['-r', './a.js'],"],
    [{ script: 'npm', args: 'start' }, "env: { NODE_ENV: 'production' }"],
    [{ script: 'yarn', args: 'run site -- -H ::' }, "appArgs: ['start', '-p', '80', '-H', '::']"],
    [{ script: 'node_modules/.bin/next' }, "app: './node_modules/next/dist/next'"],
    [{ script: 'npx next start' }, "app: './node_modules/next/dist/next'"],
    [{ script: 'node server/index.js' }, "app: './server/index.js'"],
    [{ script: 'npm run nest' }, "app: './dist/main.js'"],
    [{ script: 'npm run nest' }, /TODO prenest: preforkd does not run this script.*: nest build/],
    [{ script: 'npm run dev' }, /listen: 'off',.*TODO listen: nodemon runs the app in a child/s],
    [{ script: 'yarn', args: 'start', interpreter: 'bash' }, "app: './server.js',"],
    [{ script: 'version.js' }, '// TODO npm_package_version: the app reads this variable'],
    [
      { script: 'node a.js | tee log' },
      'its script is a shell command: node a.js | tee log, so set',
    ],
    [{ script: 'npx no-such-command' }, 'no-such-command is not installed in HERE, so run migrate'],
    [{ script: 'serve', env: { PM2_SERVE_PATH: '.' } }, 'pm2 itself serves these files'],
    [{ script: './' }, "app: './index.js'"],
    [{ script: 'bin/www' }, "app: './bin/www'"],
    [{ script: 'npm run loop' }, 'its scripts call each other, so run it with systemd'],
    [{ script: 'npm run gone' }, 'npm run gone is not a script in HERE/package.json'],
    [{ script: 'npm run both' }, 'npm runs a shell command: node a.js & node b.js'],
    [{ script: 'bin/tool' }, 'bin/tool is not a Node.js script'],
    [{ script: 'bin/binary' }, 'bin/binary is not a Node.js script'],
    [{ script: 'main.py' }, 'main.py is not a Node.js script'],
    [{ script: 'a', interpreter: '/usr/bin/python3' }, '/usr/bin/python3 is not a Node.js script'],
    [{ script: 'a.sh', cron_restart: '@daily' }, 'with systemd; its cron_restart was @daily'],
  ] as const) {
    t.match(await migrateApp(t, fields, { more: extraFiles }), written)
  }
})

test('migrate: several apps become an array, without those that are not servers', async (t) => {
  const text = `module.exports = {
    apps: [{ script: 'a.js' }, { script: 'b.py' }, { name: 'c', script: 'c.js' },
      { script: 'e.js', autostart: false }],
    deploy: {},
  }`
  const written = await migrateText(t, text)
  t.match(
    written,
    `// deploy has no equivalent: preforkd only runs servers.
// b was skipped: b.py is not a Node.js script, so run it with systemd
// e was skipped: it has autostart: false, so convert it to a file of its own, with --only e

export default [
  {
    name: 'a',
    app: './a.js',
`,
  )
  t.same(written.match(/name: .*/g), ["name: 'a',", "name: 'c',"])
  t.match(await migrateText(t, text, { only: 'e' }), "export default {\n  name: 'e',")
  t.match(await migrateText(t, text, { only: 'c' }), "export default {\n  name: 'c',")
  t.equal(
    await migrateText(t, text, { only: 'b' }),
    'b cannot run under preforkd: b.py is not a Node.js script, so run it with systemd',
  )
  t.equal(
    await migrateText(t, text, { only: 'd' }),
    'HERE/ecosystem.config.cjs has no app "d", only a, b, c, e',
  )
})

test('migrate: values from the environment are not written, but read at each start', async (t) => {
  process.env.MIGRATE_SECRET = 'hid/den'
  t.teardown(() => delete process.env.MIGRATE_SECRET)
  const text = `const { env } = process
    module.exports = [{
      script: 'a.js',
      args: '--token ' + env.MIGRATE_SECRET,
      instances: env.MIGRATE_KIDS || 3,
      env: {
        MIGRATE_SECRET: env.MIGRATE_SECRET,
        MIGRATE_GONE: env.MIGRATE_GONE,
        URL: \`db://u:\${env.MIGRATE_SECRET}@\${env.MIGRATE_HOST || 'localhost'}/\\\`\`,
        PORT: env.MIGRATE_PORT ?? 3000,
        COPY: require('./secret.cjs'),
        ENCODED: encodeURIComponent(env.MIGRATE_SECRET),
        NESTED: { key: env.MIGRATE_SECRET },
        A: 'b',
      },
    }]`
  const more = { 'secret.cjs': 'module.exports = process.env.MIGRATE_SECRET' }
  const written = await migrateText(t, text, { more })
  t.notMatch(written, 'hid')
  t.match(
    written,
    '// MIGRATE_SECRET, MIGRATE_GONE: omitted, because it comes from the environment',
  )
  t.match(written, '// TODO ENCODED, NESTED: omitted, because it is computed from the environment')
  t.match(written, '// TODO MIGRATE_KIDS: ecosystem.config.cjs reads it, but this file does not')
  const env = { MIGRATE_SECRET: 'new', MIGRATE_PORT: '80' }
  const config = runInNewContext(written.replace('export default', 'config ='), {
    process: { env },
  })
  t.same(config.appArgs, ['--token', 'new'])
  t.same(config.env, { URL: 'db://u:new@localhost/`', PORT: '80', COPY: 'new', A: 'b' })
})

test('migrate: a condition on a variable gets a TODO, also if the variable is passed on', async (t) => {
  const todo = '// TODO MIGRATE_MODE: ecosystem.config.cjs reads it in more places than this file'
  const env = "MODE: process.env.MIGRATE_MODE || 'test'"
  const choice = "process.env.MIGRATE_MODE === 'live' ? 4 : 1"
  for (const [fields, hasTodo] of [
    [`env: { ${env}, DB: ${choice} }`, true],
    [`env: { ${env} }, instances: ${choice}`, true],
    [`env: { ${env} }, env_live: { ${env} }`, false],
  ] as const) {
    const written = await migrateText(t, `module.exports = { script: 'a.js', ${fields} }`)
    t.equal(written.includes(todo), hasTodo, fields)
  }
})

test('migrate: a directory, a module or JSON named like an env file is not loaded as one', async (t) => {
  const more = { '.env': {}, 'env.live.json': '{}', 'env.live.cjs': '', 'env.yml': 'a: b' }
  const text = `for (const name of ${JSON.stringify(Object.keys(more))}) {
      try { require('fs').readFileSync(__dirname + '/' + name) } catch {}
    }
    module.exports = { script: 'a.js' }`
  t.match(await migrateText(t, text, { more }), /^\nexport default \{/)
})

test('migrate: a value derived from a required environment variable is omitted, with a TODO', async (t) => {
  process.env.MIGRATE_SECRET = '{"key":"hidden"}'
  t.teardown(() => delete process.env.MIGRATE_SECRET)
  const text = `const { key } = JSON.parse(process.env.MIGRATE_SECRET)
    module.exports = { script: 'a.js', env: { KEY: key, URL: 'db://' + key, A: 'b' } }`
  const written = await migrateText(t, text)
  t.notMatch(written, 'hidden')
  t.match(written, '// TODO KEY, URL: omitted')
  t.match(written, "env: { A: 'b' },")
})

test('migrate: a secret from another file is omitted, and other copied values get a TODO', async (t) => {
  const text = `const settings = require('./settings.json')
    const own = require('util').parseEnv(require('fs').readFileSync(__dirname + '/a.env', 'utf8'))
    module.exports = {
      script: 'a.js',
      args: ['--token', settings.db],
      env: {
        DB_PASSWORD: settings.db,
        DB: 'db://u:' + own.WORD + '@h',
        API_TOKEN: process.env.MIGRATE_TOKEN || settings.db,
        REGION: settings.region,
        TLS_KEY: __dirname + '/tls.pem',
        COOKIE_SECRET: 'in the file',
        PORT: 3000 + 1,
      },
    }`
  const more = { 'settings.json': '{"db":"hidden","region":"north"}', 'a.env': 'WORD=hidden' }
  const written = await migrateText(t, text, { more })
  t.notMatch(written, 'hidden')
  t.match(written, '// TODO DB_PASSWORD, DB, API_TOKEN: omitted')
  t.match(written, '// TODO args: omitted')
  t.match(written, '// TODO REGION: ecosystem.config.cjs computes it or reads it from elsewhere')
  const config = runInNewContext(written.replace('export default', 'config ='))
  t.same(config.env, {
    REGION: 'north',
    TLS_KEY: 'HERE/tls.pem',
    COOKIE_SECRET: 'in the file',
    PORT: '3001',
  })
})

test('migrate: an empty or truncated JSON file gets "Unexpected end of input"', async (t) => {
  for (const text of ['', '{ "script": "a.js"']) {
    t.match(await migrateText(t, text, { name: 'a.json' }), /Unexpected end of input$/)
  }
})

test('migrate: an env file that the ecosystem file reads is referenced, not copied', async (t) => {
  const text = `process.loadEnvFile(__dirname + '/.env')
    process.env.MIGRATE_ZONE = 'UTC'
    const own = require('util').parseEnv(require('fs').readFileSync(__dirname + '/a.env', 'utf8'))
    module.exports = { script: 'a.js', env: { ...own, KEY: process.env.MIGRATE_KEY } }`
  const more = { '.env': 'MIGRATE_KEY=hidden', 'a.env': 'TOKEN=hidden-too' }
  const written = await migrateText(t, text, { more })
  t.notMatch(written, 'hidden')
  t.match(written, "for (const file of [new URL('./.env', import.meta.url)]) {")
  t.match(written, "envFile: './a.env',")
  t.match(written, "env: { KEY: process.env.MIGRATE_KEY || '' },")
  t.match(written, '// TODO MIGRATE_ZONE: ecosystem.config.cjs sets it for all apps')
})

test('migrate: cron_restart becomes schedule for an app that exits by itself', async (t) => {
  const job = { script: 'a.js', cron_restart: '0 3 * * *', autorestart: false }
  const scheduled = "listen: 'off',\n  schedule: '0 3 * * *', // runs ./a.js\n"
  const server = { 'a.js': "require('node:http').createServer().listen(80)" }
  for (const [fields, expected, more = {}] of [
    [{}, scheduled],
    [{ autostart: false, wait_ready: true, env: { PORT: 80 } }, scheduled],
    [{ autorestart: true, stop_exit_codes: [0] }, scheduled],
    [{ instances: 2 }, '// TODO instances: each run is one process'],
    [{ cron_restart: '*/20 * * * * *' }, "schedule: '*/20 * * * * *',"],
    [{ cron_restart: '0 3 1-7 * MON' }, "schedule: '0 3 1-7 * +MON',"],
    [{ cron_restart: 'at night' }, /autoRestart: 'off'.*TODO cron_restart: omitted/s],
    [{}, /^(?!.*schedule:).*crontab: 0 3 /s, server],
  ] as const) {
    const written = await migrateApp(t, { ...job, ...fields }, { more })
    t.match(written, expected)
    t.doesNotThrow(() =>
      parseOptions(runInNewContext(written.replace('export default', 'config ='))),
    )
  }
})

test('migrate: each variable that differs from pm2 gets a TODO without its value', async (t) => {
  process.env.MIGRATE_SHELL = 'hidden-shell'
  t.teardown(() => delete process.env.MIGRATE_SHELL)
  const text = `const own = require('util').parseEnv(require('fs').readFileSync(__dirname + '/a.env', 'utf8'))
    const { SAME, MIGRATE_SHELL } = own
    module.exports = [
      { script: 'a.js', env: { SAME, MIGRATE_SHELL, URL: 'db://' + process.env.MIGRATE_UNSET } },
      { script: 'b.js', env: { MIGRATE_SHELL: '' } },
      { script: 'c.js', node_args: '--env-file a.env', env: { A: 1, B: { c: 2 }, D: undefined } },
    ]`
  const more = { 'a.env': 'SAME=hidden\nMIGRATE_SHELL=hidden-file\nEXTRA=hidden' }
  const written = await migrateText(t, text, { more })
  t.notMatch(written, 'hidden')
  t.same(findTodoComments(written), [
    '// TODO MIGRATE_SHELL, URL: the app gets another value than under pm2: set the right one in env',
    '// TODO EXTRA: the app gets it here, but did not under pm2',
    '// TODO MIGRATE_SHELL: the app got it under pm2, but does not here: add it to env',
  ])
})

test('migrate: YAML anchors work for 500 apps, but a billion laughs attack is rejected', async (t) => {
  const name = 'pm2.yml'
  const apps = '  - <<: *base\n'.repeat(500)
  const shared = `env: &env { A: b }\nbase: &base { script: a.js, env: *env }\napps:\n${apps}`
  t.equal((await migrateText(t, shared, { name })).split("env: { A: 'b' }").length, 501)
  const levels = Array.from(
    { length: 9 },
    (_, i) => `a${i + 1}: &a${i + 1} [${`*a${i},`.repeat(9)}]`,
  )
  const laughs = `a0: &a0 ha\n${levels.join('\n')}\nscript: a.js\nenv: { A: *a9 }`
  t.match(await migrateText(t, laughs, { name }), /failed to load: Excessive alias count/)
})

test('migrate: rejects an invalid ecosystem file with a one-sentence message', async (t) => {
  const directory = t.testdir({
    'a.yml': 'apps: [',
    'g.cjs': 'require("no-such-package")',
    'h.cjs': 'process.exit(7)',
    'b.json': '{ "apps": [{ "script": "b.js" /* pm2 allows this */, }] }',
    'c.json': '{',
    'd.cjs': 'module.exports = () => {}',
    'e.mjs': 'export default { apps: [{ name: "e" }] }',
    'f.mjs': 'export const apps = [{ script: "f.js" }]',
  })
  const resultOrError = (name: string) =>
    migrate(join(directory, name), {}).catch((error: Error) => error.message)
  t.match(await resultOrError('a.yml'), /a\.yml failed to load: .* at line 1, column \d+$/)
  t.match(await resultOrError('b.json'), "app: './b.js'")
  t.match(await resultOrError('c.json'), /c\.json failed to load: SyntaxError: /)
  t.match(
    await resultOrError('d.cjs'),
    /d\.cjs must export an object or a list of apps, as for pm2$/,
  )
  t.match(
    await resultOrError('e.mjs'),
    /e\.mjs must define apps as for pm2, each an object with a script$/,
  )
  t.match(await resultOrError('f.mjs'), "app: './f.js'")
  t.match(await resultOrError('g.cjs'), /no-such-package'; install its dependencies first$/)
  t.match(await resultOrError('h.cjs'), /h\.cjs failed to load: it exited with code 7$/)
  t.match(await resultOrError('gone.js'), /gone\.js does not exist$/)
})

test('migrate: the name in a crontab line reaches preforkd unchanged', async (t) => {
  for (const name of ['a $5', '$(echo ran) `echo ran`', '50%', "it's", 'a  b', '\\%\\\\', '"*";']) {
    const source = await migrateApp(t, { name, script: 'a.js', cron_restart: '0 3 * * *' })
    const [, words = ''] = /crontab: 0 3 \* \* \* preforkd (.*)/.exec(source) ?? []
    // cron ends the command at a bare %. Debian's also turns two backslashes into one.
    const command = words.replace(/\\([%\\])|%.*/g, '$1')
    const output = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' })
    t.equal(output, `ctl\n--name\n${name}\nreload\n`, name)
  }
})

test('migrate: control characters are escaped in comments, strings and errors', async (t) => {
  const text = 'a\x1b[2J\x9b\u202e\u2028\nb'
  const migrateJson = (app: object) => migrateText(t, JSON.stringify(app), { name: 'pm2.json' })
  const source = await migrateJson({ name: text, script: 'a.js', [text]: 1, env: { A: text } })
  t.ok(source.split('\n').every(isPlainLine), source)
  t.equal(runInNewContext(source.replace('export default', 'config =')).env.A, text)
  const error = await migrateJson({ script: 'a.js', interpreter: text })
  t.match(error, 'cannot run under preforkd')
  t.ok(isPlainLine(error), error)
})
