/** A user of pm2 starts servers twice, stops and starts them by name, and addresses them all. */

import { test } from 'tap'
import { freePort } from '../../support/harness/addresses.js'
import { signal, waitUntil } from '../../support/harness/processes.js'
import { Account, pidIn } from './account.js'

const webSource = `require('node:http')
  .createServer((_, response) => response.end(process.env.NODE_ENV))
  .listen(process.env.PORT, '127.0.0.1')`
const jobSource = 'setInterval(() => {}, 1000)'

const namesIn = (json: string) => (JSON.parse(json) as { name: string }[]).map(({ name }) => name)

test('--daemon --name: a second start on the same port does nothing, and start NAME restarts it', async (t) => {
  const account = new Account(t, { 'web.js': webSource })
  const [port, otherPort] = [await freePort(), await freePort()]
  const env = { PORT: `${port}`, NODE_ENV: 'first' }
  const args = ['-d', '--name', 'web', '--kids', '1', 'web.js']
  const pid = pidIn(await account.output(args, { env }))
  const repeated = await account.run(['start', '-i', '1', '-n', 'web', '-d', './web.js'], { env })
  t.equal(repeated.exit, 0)
  t.match(
    repeated.stderr,
    `already running: web (pid ${pid}); nothing was started: preforkd reload`,
  )
  t.match(await account.output(['start', 'web']), /^already running/, 'and web.js is not run')

  await account.output(['stop', 'web'])
  await account.output(['start', 'web'], { cwd: '/', env: { PORT: '1' } })
  const response = await fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } })
  t.equal(await response.text(), 'first', 'it has its directory, PORT and NODE_ENV again')

  const second = await account.run([...args, '--name', 'x'], { env: { PORT: `${otherPort}` } })
  t.match(second, { exit: 0, stdout: /^web: ready/, stderr: /the app gets --name/ })
  t.strictSame(namesIn(await account.output(['list', '--json'])), ['web', 'web'])
  t.match(await account.output(['logs', 'all']), / ready: 1 kid /)
  await account.output(['kill'])
  await account.waitUntilEmpty()
  t.match(await account.run(['start', 'all']), { exit: 2, stderr: /start NAME \(recent: web\)/ })
})

test('--daemon: workers without a name may differ only in a variable of their own', async (t) => {
  const account = new Account(t, { 'job.js': jobSource })
  for (const queue of ['mail', 'video'])
    await account.output(['-d', '--listen', 'off', 'job.js'], { env: { QUEUE: queue } })
  t.equal(namesIn(await account.output(['list', '--json'])).length, 2)
  await account.output(['kill'])
  await account.waitUntilEmpty()
})

test('CLI: the name "all" selects every server of the user, unless a server has that name', async (t) => {
  const job = (name: string) => ({ name, app: 'job.js', listen: 'off' })
  const account = new Account(t, {
    'job.js': jobSource,
    'b.js': '',
    'preforkd.config.json': JSON.stringify([job('a'), job('b')]),
    'single/job.js': jobSource,
    'single/preforkd.config.json': JSON.stringify(job('all')),
  })
  await account.output(['-d'])
  await account.output(['-d', '--no-config', '--name', 'c', '--listen', 'off', 'job.js'])
  const single = { cwd: `${account.project}/single` }
  await account.output(['start', '-d', 'all'], single)
  await account.output(['ctl', 'upgrade', '--name', 'all'])
  t.match(await account.output(['stop', 'all']), /^stopped \(server all, [^\n]*\n$/)

  const reloaded = await account.output(['reload', 'all'])
  t.strictSame(reloaded.match(/(?<=reloaded \(server )\w/g)?.sort(), ['a', 'b', 'c'])
  await account.output(['stop', 'all'])
  await account.waitUntilEmpty()
  t.match(await account.output(['start', 'b'], { cwd: '/' }), /^b: ready/)
  t.match(await account.run(['list']), { stdout: / b /, stderr: /not running: a \(stopped\)/ })
  t.match(await account.output(['startup']), /^ExecStart=.*main\.js start b$/m)
  await account.output(['delete', 'b'])
  await account.waitUntilEmpty()
})

test('start NAME and startup: a failed start does not replace the saved command', async (t) => {
  const account = new Account(t, { 'web.js': webSource, 'bad.js': "throw new Error('boom')" })
  const PORT = `${await freePort()}`
  const flags = ['-d', '--name', 'web', '--kids', '1']
  await account.output([...flags, 'web.js'], { env: { PORT, NODE_ENV: 'first' } })
  const duplicate = await account.run([...flags, 'web.js', 'extra'], { env: { PORT } })
  t.match(duplicate, { stderr: /cannot listen on/ })
  t.match(await account.run([...flags, '--retry-start', 'on', 'bad.js']), { exit: 3 })
  t.match(await account.output(['logs', 'web', '-n', '200']), /ready: 1 kid.*boom/s)
  await account.output(['stop', 'all'])
  await account.waitUntilEmpty()
  t.match(await account.output(['startup']), /NODE_ENV=first\n.*ExecStart=[^\n]* web\.js\n/s)
  const again = await account.run(['start', 'web'])
  t.match(again, { exit: 0, stderr: /repeating "NODE_ENV=first .* web\.js" in / })
  t.notMatch(await account.output(['logs', 'web', '-n', '200']), 'boom')
  await account.output(['stop', 'web'])
  await account.waitUntilEmpty()
})

test('start NAME: repeats a failed command if the server has never been up', async (t) => {
  const account = new Account(t, { 'job.js': "throw new Error('boom')" })
  t.match(await account.run(['-d', '--name', 'queue', '--listen', 'off', 'job.js']), { exit: 3 })
  account.write('job.js', jobSource)
  t.match(await account.output(['start', 'queue']), /^queue: ready/)
  await account.output(['stop', 'queue'])
  await account.waitUntilEmpty()
})

test('--daemon and start NAME: a server in its stopDelay is not "already running"', async (t) => {
  const account = new Account(t, { 'web.js': webSource })
  const env = { PORT: `${await freePort()}` }
  const args = ['-d', '--name', 'web', '--kids', '1', '--stop-delay', '5m', 'web.js']
  const pid = pidIn(await account.output(args, { env }))
  await signal(pid, 'SIGTERM')
  await waitUntil(() => account.readLog('web').includes('server.stop_delayed'), 'the stop delay')
  t.match(await account.run(['start', 'web']), { exit: 1, stderr: /is still stopping/ })
  t.match(await account.run(args, { env }), { stderr: /cannot listen on/ })
  await signal(pid, 'SIGQUIT')
  await account.waitUntilEmpty()
})

test('startup: repeats a command that has succeeded only after a retry', async (t) => {
  const server = { name: 'queue', app: 'job.js', listen: 'off', retryStart: 'on' }
  for (const [kind, configuration] of Object.entries({ server, list: [server] })) {
    await t.test(kind, async (t) => {
      const account = new Account(t, {
        'job.js': jobSource,
        'preforkd.config.mjs': `export default ${JSON.stringify(configuration)}`,
      })
      await account.output(['-d'], { env: { NODE_ENV: 'first' } })
      await account.output(['stop', 'all'])
      await account.waitUntilEmpty()
      account.write('job.js', "throw new Error('the database is down')")
      t.match(await account.run(['-d'], { env: { NODE_ENV: 'second' } }), { exit: 3 })
      account.write('job.js', jobSource)
      const isSaved = async () => (await account.output(['startup'])).includes('NODE_ENV=second')
      await waitUntil(isSaved, 'the second command')
      await account.output(['stop', 'all'])
      await account.waitUntilEmpty()
    })
  }
})

test('--daemon --name: `npm start` is the same start after its script has changed', async (t) => {
  const account = new Account(t, { 'job.js': jobSource, 'new.js': jobSource, '.env': '' })
  const setScript = (start: string) => account.write('package.json', { scripts: { start } })
  const flags = ['-d', '--name', 'queue', '--listen', 'off']
  setScript('node job.js')
  const pid = pidIn(await account.output([...flags, 'npm', 'start']))
  setScript('node --enable-source-maps --env-file=.env new.js --verbose')
  t.match(await account.run(['--listen', 'off', '-n', 'queue', '-d', 'npm', 'start']), {
    exit: 0,
    stderr: `already running: queue (pid ${pid})`,
  })
  for (const other of ['npm start -- mail', '--no-deprecation npm start'])
    t.match(await account.output([...flags, ...other.split(' ')]), /^queue: ready/, other)
  await account.output(['kill'])
  await account.waitUntilEmpty()
})
