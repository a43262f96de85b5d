/** Environment variables that a configuration file sets (e.g. with dotenv), across reloads. */

import { type Test, test } from 'tap'
import { withServer } from '../../support/harness/test-server.js'
import { appSource, Site } from './releases.js'

/** Loads .env like dotenv, without overwriting existing variables. */
const loadEnv = `
  for (const line of require('node:fs').readFileSync('.env', 'utf8').split('\\n')) {
    const [name, value] = line.split('=')
    if (name) process.env[name] ??= value
  }`
const optionsSource = `{ app: 'server.js', kids: Number(process.env.KIDS) }`
const serverSource = appSource(
  '[process.env.SECRET, process.env.OLD, process.env.NEW, process.env.OWN]',
)

const configurations = {
  'the file itself': ['cjs', `${loadEnv}\nmodule.exports = ${optionsSource}`],
  'its function': ['cjs', `module.exports = async () => { ${loadEnv}\nreturn ${optionsSource} }`],
  'an import': ['mjs', `import './dotenv.cjs'\nexport default ${optionsSource}`],
} as const

async function start(t: Test, [extension, text]: readonly [string, string]) {
  const site = new Site(t)
  site.write('.', {
    '.env': 'KIDS=1\nSECRET=old\nOLD=old\nOWN=file',
    'dotenv.cjs': loadEnv,
    'server.js': serverSource,
    [`preforkd.config.${extension}`]: text,
  })
  const run = await site.start([], { cwd: site.root, env: { OWN: 'own' } })
  return { site, run }
}

for (const [loader, configuration] of Object.entries(configurations)) {
  void test(`reload: picks up a changed .env that ${loader} loads`, async (t) => {
    const { site, run } = await start(t, configuration)
    t.match(await site.ctl('reload'), /^reloaded/)
    t.equal(await run.exchange(), 'old,old,,own', 'no variable has disappeared')
    site.write('.', { '.env': 'KIDS=2\nSECRET=new\nNEW=new\nOWN=file' })
    t.match(await site.ctl('reload'), /^reloaded/)
    t.equal(await run.exchange(), 'new,,new,own')
    t.equal((await site.status()).maxKids, 2, 'the file sees the new values too')
    await run.stop(t)
  })
}

test('reload: picks up a .env that was empty at startup', async (t) => {
  const site = new Site(t)
  site.write('.', {
    '.env': '',
    'dotenv.cjs': loadEnv,
    'server.js': serverSource,
    'preforkd.config.mjs': `import './dotenv.cjs'\nexport default { app: 'server.js', kids: 1 }`,
  })
  const run = await site.start([])
  site.write('.', { '.env': 'NEW=new' })
  t.match(await site.ctl('reload'), /^reloaded/)
  t.equal(await run.exchange(), ',,new,')
  await run.stop(t)
})

test("reload: the variables of a failed reload do not reach the old generation's kids", async (t) => {
  const { site, run } = await start(t, configurations['an import'])
  site.write('.', { '.env': 'KIDS=1\nSECRET=new\nNEW=new\nNODE_OPTIONS=--no-such-flag' })
  t.match(await site.ctl('reload'), /^1: reload failed/)
  t.equal(await site.askReplacement(run), 'old,old,,own')
  await run.stop(t)
})

test('reload: keeps the old variables and warns if the file fails in a child process', async (t) => {
  const onlyInParent = `if (process.ppid !== ${process.pid}) throw new Error('once')`
  const [, text] = configurations['an import']
  const { site, run } = await start(t, ['mjs', `${text}\n${onlyInParent}`])
  t.match(await site.ctl('reload'), /^reloaded/)
  await run.logged(/^the environment variables that .* sets keep their old values/)
  t.equal(await run.exchange(), 'old,old,,own')
  await run.stop(t)
})

withServer(
  'library: changes to process.env reach the next kid',
  { program: 'printf "$LATE_VARIABLE"', kids: 1 },
  async (t, served) => {
    t.teardown(() => void delete process.env.LATE_VARIABLE)
    process.env.LATE_VARIABLE = 'late'
    process.kill(served.pid(1), 'SIGTERM')
    await served.event('gone')
    t.equal((await served.exchange()).text, 'late')
  },
)
