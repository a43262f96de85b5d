/** `restart` keeps the environment, and `restart --update-env` merges the caller's into it. */

import { existsSync, readFileSync, rmSync } from 'node:fs'
import { test } from 'tap'
import { Client } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { UserSession } from './user-session.js'

/** Answers with some of its variables, and does not start with FLAG=bad. */
const handler = `
  const { FLAG, KEPT, PREFORKD_X, LISTEN_PIDFDID } = process.env
  if (FLAG === 'bad') throw new Error('bad flag')
  export default (socket) => socket.end([FLAG, KEPT, PREFORKD_X, LISTEN_PIDFDID].join())`
/** Goes before `handler`. With FLAG=hangs, the start never ends. */
const hangs = `if (process.env.FLAG === 'hangs' && !process.env.NEVER_HANGS) {
    (await import('node:fs')).writeFileSync('hanging', '')
    await new Promise(() => setInterval(() => {}, 1_000))
  }`
const server = { handler: './handler.mjs', listen: '127.0.0.1:0', kids: 1 }

test('restart --update-env: the merged variables survive a failed update and an upgrade', async (t) => {
  const user = new UserSession(t, {
    'handler.mjs': handler,
    '.env': 'FLAG=file',
    'preforkd.config.json': server,
  })
  const run = user.start('--env-file .env', { KEPT: 'kept' })
  await run.ready()
  const restart = await user.run('restart', 0, { FLAG: 'new' })
  t.match(restart.stdout, /^reloaded .*, and kept the old environment: add --update-env/)
  t.equal(await run.exchange(), 'file,kept,,')

  const env = { FLAG: 'new', PREFORKD_X: 'x', LISTEN_PIDFDID: 'x', LARGE: 'x'.repeat(100_000) }
  let isUpdating = true
  const update = user.run('restart --update-env --force', 0, env).finally(() => {
    isUpdating = false
  })
  const answers = new Set<string>()
  while (isUpdating) answers.add(await run.exchange())
  t.equal((await update).stderr, '')
  t.strictSame(
    [...answers].filter((text) => !/^(file|new),kept,,$/.test(text)),
    [],
    'no client failed',
  )
  t.equal(await run.exchange(), 'new,kept,,')

  t.match((await user.run('restart --update-env', 1, { FLAG: 'bad' })).stderr, /bad flag/)
  await user.run('reload')
  t.equal(await run.exchange(), 'new,kept,,', 'the failed update was undone')
  await user.run('ctl upgrade')
  await run.logged(/^stopped$/)
  t.equal(await run.exchange(), 'new,kept,,')
  await user.run('stop')
  await run.end(t)
})

test('restart --update-env: it overrides a default that the configuration file sets', async (t) => {
  const config = `process.env.FLAG ??= 'default'; export default ${JSON.stringify(server)}`
  const user = new UserSession(t, { 'handler.mjs': handler, 'preforkd.config.mjs': config })
  const run = user.start('')
  await run.ready()
  await user.run('restart --update-env', 0, { FLAG: 'new' })
  t.equal(await run.exchange(), 'new,,,')
  await run.stop(t)
})

test('reload --update-env: warns about a variable that the env option overrides', async (t) => {
  const config = { ...server, env: { FLAG: 'option' } }
  const user = new UserSession(t, { 'handler.mjs': handler, 'preforkd.config.json': config })
  const run = user.start('')
  await run.ready()
  const { stdout } = await user.run('reload --update-env', 0, { FLAG: 'secret', KEPT: 'new' })
  t.match(stdout, /\n--update-env does not change FLAG, because the env option/)
  t.notMatch(stdout, 'secret')
  t.equal(await run.exchange(), 'option,new,,')
  await run.stop(t)
})

test('restart --update-env: a server of a list keeps its variables when it is started again', async (t) => {
  const servers = ['a', 'b'].map((name) => ({ ...server, name }))
  const user = new UserSession(t, { 'handler.mjs': handler, 'preforkd.config.json': servers })
  const list = user.start('', { FLAG: 'old' })
  await list.logged(/^up: a, b$/)
  await user.run('restart a --update-env', 0, { FLAG: 'new' })
  await user.run('stop a')
  await user.run('start a')
  const entries = await user.list()
  const ask = async (name: string) =>
    (await new Client(entries[name]?.listeners?.[0]?.address).outcome).text
  t.strictSame([await ask('a'), await ask('b')], ['new,,,', 'old,,,'])
  await list.stop(t)
})

test('restart --update-env: a stopped or new server of a list keeps only variables that work', async (t) => {
  const servers = ['a', 'b'].map((name) => ({ ...server, name, reloadCheck: 'off' }))
  const user = new UserSession(t, {
    'handler.mjs': `${hangs}${handler}`,
    'preforkd.config.json': servers,
  })
  const list = user.start('', { FLAG: 'old' })
  await list.logged(/^up: a, b$/)
  const askAfterRestart = async (name: string) => {
    await user.start(`stop ${name}`).ended
    await user.run(`start ${name}`)
    const address = (await user.list())[name]?.listeners?.[0]?.address
    return (await new Client(address).outcome).text
  }
  await user.run('stop a')
  await user.run('restart a --update-env', 1, { FLAG: 'bad' })
  t.equal(await askAfterRestart('a'), 'old,,,', 'after a start that has failed')

  await user.run('stop a')
  const hanging = user.start('restart a --update-env', { FLAG: 'hangs' })
  await waitUntil(() => existsSync(user.path('hanging')), 'the start to hang')
  t.equal(await askAfterRestart('a'), 'old,,,', 'after a start that was stopped')
  t.equal(await hanging.ended, 1)
  t.match(hanging.stderr, 'the server was stopped before it was up')

  user.write('preforkd.config.json', [...servers, { ...server, name: 'c' }])
  await user.run('restart --update-env', 1, { FLAG: 'bad' })
  t.equal(await askAfterRestart('c'), 'old,,,', 'a new server')

  await user.run('stop a')
  await user.run('restart a --update-env', 0, { FLAG: 'new' })
  t.equal(await askAfterRestart('a'), 'new,,,')
  await list.stop(t)
})

test('restart --update-env: fails if a new server is stopped in its start, and the list drops the variables', async (t) => {
  const a = { ...server, name: 'a', reloadCheck: 'off', env: { NEVER_HANGS: '1' } }
  const user = new UserSession(t, {
    'handler.mjs': `${hangs}${handler}`,
    'preforkd.config.json': [a],
  })
  const list = user.start('', { FLAG: 'old' })
  await list.logged(/^up: a$/)
  user.write('preforkd.config.json', [a, { ...server, name: 'b' }])
  const update = user.start('restart --update-env', { FLAG: 'hangs' })
  await waitUntil(() => existsSync(user.path('hanging')), 'the start to hang')
  await user.run('stop b')
  t.equal(await update.ended, 1)
  t.match(update.stderr, 'b: the server was stopped before it was up')
  t.notMatch(update.stdout, 'started')
  await user.run('start b')
  const address = (await user.list()).b?.listeners?.[0]?.address
  t.equal((await new Client(address).outcome).text, 'old,,,')
  await list.stop(t)
})

test('restart --update-env: a job of a list keeps the variables with which it has finished', async (t) => {
  const job = { name: 'job', app: './job.cjs', listen: 'off', autoRestart: 'off' }
  const user = new UserSession(t, {
    'handler.mjs': handler,
    'job.cjs': "require('node:fs').writeFileSync('flag', process.env.FLAG); process.exit()",
    'preforkd.config.json': [{ ...server, name: 'a' }, job],
  })
  const list = user.start('', { FLAG: 'old' })
  await list.logged(/^job was stopped/)
  await user.run('restart job --update-env', 0, { FLAG: 'new' })
  await list.logged(/^job was stopped/, 2)
  rmSync(user.path('flag'))
  await user.run('start job')
  await list.logged(/^job was stopped/, 3)
  t.equal(readFileSync(user.path('flag'), 'utf8'), 'new')
  await list.stop(t)
})

test("reload: warns if a variable changed in an env file is overridden by the server's environment", async (t) => {
  const cases = [
    ['--env-file', '--env-file my.env', {}, 'my.env'],
    ['envFile', '', { envFile: 'my.env' }, 'my.env'],
    ['a file that the app loads', '', {}, '.env'],
  ] as const
  for (const [title, flags, options, file] of cases) {
    const user = new UserSession(t, {
      'handler.mjs': handler,
      [file]: 'FLAG=old\nKEPT=default',
      'preforkd.config.json': { ...server, ...options, reloadCheck: 'off' },
    })
    const run = user.start(flags, { KEPT: 'kept' })
    await run.ready()
    await user.run('restart --update-env', 0, { FLAG: 'old' })
    user.write(file, 'FLAG=secret\nKEPT=other')
    const warning = /the env file has changed FLAG, but the server's environment overrides it/
    t.match((await user.run('reload')).stdout, warning, title)
    await run.logged(warning)
    t.notMatch(run.stderr, 'secret')
    t.notMatch((await user.run('restart --update-env', 0, { FLAG: 'secret' })).stdout, warning)
    t.equal(await run.exchange(), 'secret,kept,,')
    user.write(file, 'FLAG=third')
    t.match((await user.run('ctl upgrade')).stderr, warning, 'an upgrade warns too')
    await user.run('stop')
    await run.end(t)
  }
})
