/** An app that is started without any flag runs as one copy, as under node. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { Account, appSource } from './account.js'

const portIn = (summary: string) => Number(/:(\d+),/.exec(summary)?.[1])

/** Keeps its data in memory, and saves all of it after each change and at its end, as lowdb does. */
const fileApp = `const fs = require('node:fs')
  const orders = fs.existsSync('orders.json') ? JSON.parse(fs.readFileSync('orders.json')) : []
  const save = () => fs.writeFileSync('orders.json', JSON.stringify(orders))
  process.on('SIGTERM', () => { save(); process.exit(0) })
  require('node:http').createServer((request, response) => setTimeout(() => {
    orders.push(request.url)
    save()
    response.end()
  }, 10)).listen(0, '127.0.0.1')`

test('one copy: no acknowledged write is lost in reloads, an upgrade and a --check', async (t) => {
  const account = new Account(t, { 'server.js': fileApp })
  const port = portIn(await account.output(['-d', 'server.js']))
  const answers = new Map<string, unknown>()
  let isDone = false
  const clients = [1, 2, 3].map(async (client) => {
    for (let i = 0; i < 10_000 && !isDone; i++) {
      const path = `/${client}-${i}`
      const { status, failed } = await sendRequest(port, { method: 'POST', path })
      answers.set(path, failed ?? status)
    }
  })
  for (const command of ['reload', '--check server.js', 'ctl upgrade', 'reload']) {
    const before = answers.size
    await account.output(command.split(' '))
    await waitUntil(() => answers.size > before + 6, `answers after ${command}`)
  }
  isDone = true
  await Promise.all(clients)
  await account.output(['stop'])
  await account.waitUntilEmpty()
  t.strictSame([...new Set(answers.values())], [200])
  const stored = JSON.parse(readFileSync(join(account.project, 'orders.json'), 'utf8'))
  t.strictSame(stored.sort(), [...answers.keys()].sort())
})

test('one copy: messages name --kids, and no option that the user has not typed', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  const start = await account.run(['-d', 'server.js'])
  const resize = await account.run(['ctl', 'resize', '+1'])
  const canary = await account.run(['reload', '--canary', '1s'])
  t.strictSame([start.exit, resize.exit, canary.exit], [0, 1, 1])
  for (const { stderr } of [start, resize, canary]) t.match(stderr, /one copy; .* --kids auto/)
  await account.output(['ctl', 'upgrade'])
  await account.output(['stop'])
  await account.waitUntilEmpty()
  t.match(account.readLog('shop'), '"event":"app.one_copy"')
  t.notMatch(account.readLog('shop') + resize.stderr + canary.stderr, /single|reloadStep/)
})

test('one copy: a reload follows kids in the configuration, in both directions', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  const configure = (options: object) =>
    account.write('preforkd.config.json', JSON.stringify({ app: 'server.js', ...options }))
  const readMaxKids = async () => JSON.parse(await account.output(['status', '--json'])).maxKids
  configure({})
  const port = portIn(await account.output(['-d']))
  for (const [options, maxKids] of [
    [{ kids: 2 }, 2],
    [{}, 1],
  ] as const) {
    configure(options)
    await account.output(['reload'])
    t.equal(await readMaxKids(), maxKids)
    t.equal(await fetchBody(port, '/'), 'ok')
  }
  await account.output(['stop'])
  await account.waitUntilEmpty()
})

test('one copy: --print-config prints what will run', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  const print = async (flags: string[], env = {}) =>
    (await account.output(['--print-config', ...flags, 'server.js'], { env }))
      .split('\n')
      .filter((line) => /^(kids|single|maxKids) /.test(line))
      .map((line) => line.replace(/ +/g, ' '))
  const rowsOf = (origin: string) => [
    `kids 1 ${origin}`,
    `single on ${origin}`,
    `maxKids 1 ${origin}`,
  ]
  t.strictSame(await print([]), rowsOf('default'))
  t.strictSame(await print(['--single'], { WEB_CONCURRENCY: 'auto' }), rowsOf('flag'))
  t.match(
    (await print(['--kids', 'auto'])).join(),
    /^kids auto flag,single off default,maxKids \d\d/,
  )
  t.match(
    (await print([], { WEB_CONCURRENCY: 'auto' })).join(),
    /^kids auto environment,single off/,
  )
})

test('one copy: --check starts the app only with PREFORKD_SINGLE=off', async (t) => {
  const account = new Account(t, { 'server.js': "throw new Error('I have run')" })
  t.match(await account.run(['--check', 'server.js']), {
    exit: 0,
    stdout: /^configuration is valid\n$/,
    stderr: /^checked the options .* was not started, .* PREFORKD_SINGLE=off starts it\n$/,
  })
  const started = await account.run(['--check', 'server.js'], { env: { PREFORKD_SINGLE: 'off' } })
  t.match(started, { exit: 3, stderr: 'I have run' })
  for (const args of [['absent.js'], ['--single', '--handler', 'absent.js']])
    t.match(await account.run(['--check', ...args]), { stdout: /^$/, stderr: 'absent.js' })
})

test('one copy: --watch waits for the next change after a failed start', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  const run = account.start(['--watch', 'server.js'])
  await run.ready()
  for (const times of [1, 2]) {
    account.write('server.js', `console.log('started'); mistake${times}()`)
    await run.logged(/^parked: /, times)
  }
  t.match((await run.logged(/^reload failed: /, 2)).msg, 'clients wait for the next reload')
  // A retry would come after 1 s.
  await letTimePass(1_500)
  t.equal(run.lines(/^started$/).length, 2)
  const waiting = fetchBody(run.address(), '/')
  account.write('server.js', appSource)
  t.equal(await waiting, 'ok')
  await run.stop(t)
})
