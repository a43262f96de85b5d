/**
 * Tests the migration of pm2 ecosystem files: each field becomes an option or a note, and apps that
 * are not servers are skipped.
 */

import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { type MigrateFlags, migrate } from '../../../src/tools/migrate/migrate.js'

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
    return written.slice(written.indexOf('\n') + 1).replaceAll(directory, 'HERE')
  } catch (error) {
    return (error as Error).message.replaceAll(directory, 'HERE')
  }
}

/** The name of the ecosystem file, and other files to put next to it. */
interface FixtureFiles {
  readonly name?: string
  readonly more?: object
}

/** Migrates a single app. It uses JSON, because Node.js would cache a module. */
function migrateApp(
  t: Test,
  fields: object,
  options: MigrateFlags & FixtureFiles = {},
): Promise<string> {
  const name = 'ecosystem.config.json'
  return migrateText(t, JSON.stringify({ apps: [fields] }), { name, ...options })
}

t.test("migrate: an app that is named like a background job gets listen: 'off'", async (t) => {
  for (const [fields, isBackgroundJob] of [
    [{ name: 'mail-worker', script: './a.js' }, true],
    [{ script: './bots/queue.js' }, true],
    [{ name: 'worker', script: './a.js', port: 3_000 }, false],
    [{ name: 'robotics', script: './a.js' }, false],
  ] as const) {
    t.equal(
      (await migrateApp(t, fields)).includes("listen: 'off'"),
      isBackgroundJob,
      JSON.stringify(fields),
    )
  }
})

t.test('an app in cluster mode whose own code forks gets clusterPrimary off', async (t) => {
  const forkingSource = 'if (cluster.isPrimary) cluster.fork()'
  for (const [fields, more, isSet] of [
    [{ exec_mode: 'cluster' }, { 'a.js': forkingSource }, true],
    [{ instances: 2 }, { 'a.js': "import './b.js'", 'b.ts': forkingSource }, true],
    [{ instances: 2 }, { 'a.js': "const { fork } = require('node:cluster')" }, true],
    [{ instances: 2, exec_mode: 'fork' }, { 'a.js': forkingSource }, false],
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

t.test('migrate: converts a typical app', async (t) => {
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
  waitReady: 'on',
  stopTimeout: '5s',
  logFile: './out.log',
  env: { NODE_ENV: 'test', PORT: '3000' },
  // wait_ready: remove waitReady if the app never calls process.send('ready')
  // autorestart, max_restarts: a kid that exits is restarted, with exponential backoff
  // listen_timeout: a kid may take as long as it needs to start, and the old kids serve until then
  // cron_restart: add this to your crontab: 0 3 * * * preforkd ctl --name shop reload
  // time: the log is JSON, with a timestamp in each line
  // invented: no equivalent
  // error_file: there is a single log: see logFile
  // env_production: to use this one, add --env production to migrate
}
`,
  )
  const production = await migrateApp(t, fields, { env: 'production' })
  t.match(production, "env: { NODE_ENV: 'production', PORT: '3000' }")
  t.match(await migrateApp(t, fields, { env: 'none' }), /^no app in .* has env_none$/)
})

t.test('migrate: translates each pm2 field to an option or a note', async (t) => {
  const free = `Math.max(1, availableParallelism() - ${availableParallelism()})`
  for (const [fields, written] of [
    [{ instances: 0 }, 'kids: availableParallelism(),'],
    [{ instances: -availableParallelism() }, `kids: ${free},`],
    [{ instances: '4' }, 'kids: 4,'],
    [{}, "name: 's',\n  app: './s.js',\n  kids: 1,\n}"],
    [{ instances: 'many' }, '// instances: omitted, because kids must be a whole number'],
    [{ max_memory_restart: 'much' }, '// max_memory_restart: omitted, because maxRss must be'],
    [{ max_memory_restart: 2_000_000 }, 'maxRss: 2000000,'],
    [{ listen_timeout: 3_000 }, '// listen_timeout: a kid may take as long as it needs'],
    [{ uid: 'www', gid: 33 }, "user: 'www',\n  group: 33,"],
    [{ cwd: '/srv/shop' }, "app: '/srv/shop/s.js',\n  chdir: '/srv/shop',"],
    [{ cwd: 'a', node_args: '-r ./b.js' }, "nodeArgs: ['-r', './a/b.js'],"],
    [{ 'a\nthrow 1': 1 }, '// a throw 1: no equivalent'],
    [{ port: 80, env: { PORT: 1 } }, "env: { PORT: '80' }"],
    [{ instance_var: 'ID' }, "env: { NODE_APP_INSTANCE: '' }"],
    [{ instance_var: 'ID' }, "// instance_var: the program finds it as require('node:cluster')"],
    [{ instance_var: 'NODE_APP_INSTANCE' }, "app: './s.js',\n  kids: 1,\n}"],
    [{ env: { 'a-b': "it's" } }, "env: { 'a-b': \"it's\" }"],
    [{ name: 'Größe 1' }, "name: 'Gr-e-1'"],
    [{ interpreter_args: ['--inspect'] }, '// node_args: omitted, because nodeArgs must contain'],
    [{ interpreter: 'tsx' }, "nodeArgs: ['--import', 'tsx']"],
    [
      { interpreter: './node_modules/.bin/ts-node', interpreter_args: '-P .' },
      "nodeArgs: ['--require', 'ts-node/register'],\n  kids: 1,\n  // node_args: pass them to ts-node",
    ],
    [
      { log_file: './logs/a' },
      '// logFile: create its directory first; pm2 did that automatically',
    ],
    [{ source_map_support: true }, "nodeArgs: ['--enable-source-maps']"],
  ] as const) {
    t.match(await migrateApp(t, { script: 's.js', ...fields }), written)
  }
})

t.test('migrate: resolves npm scripts, bins and interpreters to the Node.js program', async (t) => {
  const extraFiles = {
    'package.json': JSON.stringify({
      scripts: {
        start: 'cross-env NODE_ENV=production node -r ./a.js server.js --fast',
        site: 'next start -p 80',
        nest: 'node dist/main',
        loop: 'npm run loop',
        both: 'node a.js & node b.js',
      },
    }),
    node_modules: {
      next: { 'package.json': '{"bin":{"next":"./dist/next"}}', dist: { next: '' } },
    },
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
    [{ script: 'serve', env: { PM2_SERVE_PATH: '.' } }, 'pm2 itself serves these files'],
    [{ script: 'bin/www' }, "app: './bin/www'"],
    [{ script: 'npm run loop' }, 'its scripts call each other, so run it with systemd'],
    [{ script: 'npm run gone' }, 'npm run gone is not a script in HERE/package.json'],
    [{ script: 'npm run both' }, 'npm runs a shell command: node a.js & node b.js'],
    [{ script: 'bin/tool' }, 'bin/tool is not a Node.js script'],
    [{ script: 'bin/binary' }, 'bin/binary is not a Node.js script'],
    [{ script: 'main.py' }, 'main.py is not a Node.js script'],
    [{ script: 'a', interpreter: '/usr/bin/python3' }, '/usr/bin/python3 is not a Node.js script'],
    [{ script: 'a.js', cron_restart: '@daily', autorestart: false }, 'to your crontab: @daily'],
  ] as const) {
    t.match(await migrateApp(t, fields, { more: extraFiles }), written)
  }
})

t.test('migrate: several apps become an array, without those that are not servers', async (t) => {
  const text = `module.exports = {
    apps: [{ script: 'a.js' }, { script: 'b.py' }, { name: 'c', script: 'c.js' }],
    deploy: {},
  }`
  t.equal(
    await migrateText(t, text),
    `// deploy has no equivalent: preforkd only runs servers.
// b was skipped: b.py is not a Node.js script, so run it with systemd

export default [
  {
    name: 'a',
    app: './a.js',
    kids: 1,
  },
  {
    name: 'c',
    app: './c.js',
    kids: 1,
  },
]
`,
  )
  t.match(await migrateText(t, text, { only: 'c' }), "export default {\n  name: 'c',")
  t.equal(
    await migrateText(t, text, { only: 'b' }),
    'b cannot run under preforkd: b.py is not a Node.js script, so run it with systemd',
  )
  t.equal(
    await migrateText(t, text, { only: 'd' }),
    'HERE/ecosystem.config.cjs has no app "d", only a, b, c',
  )
})

t.test(
  'migrate: values read from the environment are not written, because they may be secrets',
  async (t) => {
    process.env.MIGRATE_SECRET = 'hidden'
    t.teardown(() => delete process.env.MIGRATE_SECRET)
    const text = `const { env } = process
    console.log('this does not get into the configuration')
    module.exports = [{
      script: 'a.js',
      env: { MIGRATE_SECRET: env.MIGRATE_SECRET, MIGRATE_GONE: env.MIGRATE_GONE, A: 'b' },
    }]`
    const written = await migrateText(t, text)
    t.match(written, "env: { A: 'b' }")
    t.match(
      written,
      '// MIGRATE_SECRET, MIGRATE_GONE: omitted, because it comes from the environment',
    )
    t.notMatch(written, 'hidden')
  },
)

t.test('migrate: rejects an invalid ecosystem file with a one-sentence message', async (t) => {
  const directory = t.testdir({
    'a.yml': 'apps: []',
    'b.json': '{ "apps": [{ "script": "b.js" /* pm2 allows this */, }] }',
    'c.json': '{',
    'd.cjs': 'module.exports = () => {}',
    'e.mjs': 'export default { apps: [{ name: "e" }] }',
    'f.mjs': 'export const apps = [{ script: "f.js" }]',
  })
  const resultOrError = (name: string) =>
    migrate(join(directory, name), {}).catch((error: Error) => error.message)
  t.match(
    await resultOrError('a.yml'),
    /a\.yml is YAML, which preforkd cannot read: convert it to JSON/,
  )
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
  t.match(await resultOrError('gone.js'), /gone\.js does not exist$/)
})
