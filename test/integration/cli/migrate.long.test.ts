/** `preforkd migrate`: the configuration that it generates from a pm2 file runs unchanged. */

import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { assertCliFails, CliRun, fixture, runForStdout } from '../../support/harness/run.js'

test("migrate: pm2's apps run with the generated configuration", async (t) => {
  const cwd = shortTempDirectory(t)
  cpSync(fixture('pm2'), cwd, { recursive: true })
  const generatedConfig = await runForStdout(
    t,
    ['migrate', 'ecosystem.config.cjs', '--env', 'production'],
    { cwd },
  )
  writeFileSync(join(cwd, 'preforkd.config.mjs'), generatedConfig)

  const run = new CliRun(t, [], { cwd })
  await run.logged(/^up: front, back$/)
  const frontReadyLine = run.log.find(
    ({ name, msg }) => name === 'front' && msg.startsWith('ready: '),
  )
  t.match(frontReadyLine, { kids: 2 })
  const [address = ''] = (frontReadyLine?.addresses ?? []) as string[]
  t.equal(await fetchBody(address), 'good day')
  await run.stop(t)
  await assertCliFails(t, ['migrate'], 2, 'migrate requires a file, such as ecosystem.config.js')
})

test('migrate: a YAML file in a subdirectory runs with its env file and its log', async (t) => {
  const cwd = shortTempDirectory(t)
  cpSync(fixture('pm2'), join(cwd, 'api'), { recursive: true })
  mkdirSync(join(cwd, 'config'))
  const files = {
    '.env': 'GREETING=top',
    'api/.env': 'GREETING=api',
    'api/report.cjs': "console.log('greeting from', process.env.GREETING)",
    'config/pm2.yml': `apps:
  - script: report.cjs
    cwd: api
    node_args: --env-file=.env
    out_file: logs/report.log
    autorestart: false
    filter_env: [AWS_]
`,
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  const migration = new CliRun(t, ['migrate', 'config/pm2.yml'], { cwd })
  t.equal(await migration.end(t), 0)
  t.match(migration.stderr, /^\/\/ TODO filter_env: .*\n$/)
  writeFileSync(join(cwd, 'preforkd.config.mjs'), migration.stdout)

  const run = new CliRun(t, [], { cwd })
  t.equal(await run.end(t), 0, run.stderr)
  const log = readFileSync(join(cwd, 'api/logs/report.log'), 'utf8')
  t.same(log.match(/greeting from \w+/g), ['greeting from api'], 'the job ran once')
})

test('migrate: the result loads the env file that the ecosystem file loaded', async (t) => {
  const cwd = shortTempDirectory(t)
  cpSync(fixture('pm2'), cwd, { recursive: true })
  writeFileSync(join(cwd, '.env'), 'MIGRATE_WHO=first')
  writeFileSync(
    join(cwd, 'ecosystem.config.cjs'),
    `process.loadEnvFile()
    const env = { PORT: 0, GREETING: 'hello, ' + process.env.MIGRATE_WHO }
    module.exports = { script: 'server.cjs', env }`,
  )
  const generatedConfig = await runForStdout(t, ['migrate', 'ecosystem.config.cjs'], { cwd })
  writeFileSync(join(cwd, 'preforkd.config.mjs'), generatedConfig)
  writeFileSync(join(cwd, '.env'), '\ufeffMIGRATE_WHO=second\r\nMIGRATE_OTHER=1\r\n')

  const run = new CliRun(t, [], { cwd })
  await run.ready()
  t.equal(await fetchBody(run.address()), 'hello, second')
  await run.stop(t)
})

test('migrate: an env file that overrides another one still does, also after a reload', async (t) => {
  const cwd = shortTempDirectory(t)
  cpSync(fixture('pm2'), cwd, { recursive: true })
  writeFileSync(join(cwd, '.env'), 'GREETING=development')
  writeFileSync(join(cwd, '.env.production'), 'GREETING=first')
  writeFileSync(
    join(cwd, 'ecosystem.config.cjs'),
    `const read = (file) => require('util').parseEnv(require('fs').readFileSync(file, 'utf8'))
    Object.assign(process.env, read('.env'), read('.env.production'))
    module.exports = { script: 'server.cjs', env: { PORT: 0 } }`,
  )
  const generatedConfig = await runForStdout(t, ['migrate', 'ecosystem.config.cjs'], { cwd })
  t.match(generatedConfig, '// TODO GREETING: ecosystem.config.cjs overrides')
  writeFileSync(join(cwd, 'preforkd.config.mjs'), generatedConfig)

  const run = new CliRun(t, [], { cwd })
  await run.ready()
  t.equal(await fetchBody(run.address()), 'first')
  writeFileSync(join(cwd, '.env.production'), 'GREETING=second')
  run.signal('SIGHUP')
  await run.logged(/^reloaded/)
  t.equal(await fetchBody(run.address()), 'second')
  await run.stop(t)
})
