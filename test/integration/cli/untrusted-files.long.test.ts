/** A root parent never loads a file that its kids could have created after it started. */

import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { isAlive, signal, waitUntil } from '../../support/harness/processes.js'
import { type CliRun, startServer } from '../../support/harness/run.js'

const skip = process.geteuid?.() !== 0 && 'needs root'
const uid = 54_321

/** `app` belongs to the kids' user. `root` and its other files do not. */
function setUp(t: Test) {
  const root = shortTempDirectory(t)
  chmodSync(root, 0o755)
  const app = join(root, 'app')
  mkdirSync(app)
  chownSync(app, uid, uid)
  writeFileSync(
    join(app, 'app.cjs'),
    "require('node:http').createServer((_, res) => res.end(String(process.env.SECRET))).listen(0)",
  )
  const marker = join(root, 'has-run')
  const start = (...args: string[]) =>
    startServer(
      t,
      [
        '--user',
        `${uid}`,
        '--group',
        `${uid}`,
        '--control',
        'off',
        '--upgrade',
        'on',
        ...args,
        'app.cjs',
      ],
      { cwd: app },
    )
  return { root, app, marker, start, code: `require('node:fs').writeFileSync('${marker}', '')` }
}

/** Sends the signal, and returns the log line with the result. */
async function change(run: CliRun, pid: number, name: 'SIGHUP' | 'SIGUSR2'): Promise<string> {
  const results = () =>
    run.stderr.match(
      /(?<="msg":")(reloaded|no reload|upgrade failed|upgrade: the new parent is up).*/g,
    ) ?? []
  const count = results().length
  signal(pid, name)
  await waitUntil(() => results().length > count, `the result of ${name}`)
  return results()[count] as string
}

test('user option: a new configuration file that kids could write is refused, also after an upgrade', {
  skip,
}, async (t) => {
  const { app, marker, start, code } = setUp(t)
  const run = await start()
  await run.waitForOutput(
    `can write to ${app}, and the next start would load ${app}/preforkd.config.mjs`,
  )
  const oldPid = run.process.pid as number
  const pid = Number(/pid (\d+)/.exec(await change(run, oldPid, 'SIGUSR2'))?.[1])
  await waitUntil(() => !isAlive(oldPid), 'the old parent to exit')
  writeFileSync(join(app, 'preforkd.config.cjs'), code)
  const refusal = `preforkd.config.cjs was not loaded at startup, and the kids' user ${uid} can write to ${app}:`
  t.match(await change(run, pid, 'SIGHUP'), refusal)
  t.match(await change(run, pid, 'SIGUSR2'), refusal)
  t.notOk(existsSync(marker), 'the file has not run')
  signal(pid, 'SIGTERM')
  await run.end(t)
})

test('user option: a new --env-file that kids could write is read by neither preforkd nor Node.js', {
  skip,
}, async (t) => {
  const { app, marker, start, code } = setUp(t)
  const run = await start('--no-config', '--env-file-if-exists', '.env')
  await run.waitForOutput(`the next start would load ${app}/.env`)
  writeFileSync(join(app, 'code.cjs'), code)
  writeFileSync(join(app, '.env'), 'NODE_OPTIONS=--require ./code.cjs\nPREFORKD_CONFIG=code.cjs\n')
  for (const name of ['SIGHUP', 'SIGUSR2'] as const) {
    t.match(await change(run, run.process.pid as number, name), '.env was not loaded at startup')
  }
  t.notOk(existsSync(marker), 'the file has not run')
  await run.stop(t)
})

test('user option: an envFileIfExists that becomes a symlink to a file of root is refused', {
  skip,
}, async (t) => {
  const { root, app, start } = setUp(t)
  const config = join(root, 'config.json')
  writeFileSync(config, JSON.stringify({ envFileIfExists: [join(app, '.env'), 'late.env'] }))
  writeFileSync(join(root, 'secret'), 'SECRET=of root', { mode: 0o600 })
  const run = await start('--config', config)
  const pid = run.process.pid as number
  symlinkSync(join(root, 'secret'), join(app, '.env'))
  for (const name of ['SIGHUP', 'SIGUSR2'] as const) {
    t.match(await change(run, pid, name), `envFile ${app}/.env was not loaded at startup`)
  }
  t.equal(await fetchBody(run.address()), 'undefined')
  rmSync(join(app, '.env'))
  writeFileSync(join(root, 'late.env'), 'SECRET=for kids')
  t.match(
    await change(run, pid, 'SIGHUP'),
    /^reloaded/,
    'a new file that kids cannot write is fine',
  )
  t.equal(await fetchBody(run.address()), 'for kids')
  await run.stop(t)
})

test('user option: a configuration path from startup is reloaded, wherever its symlink points', {
  skip,
}, async (t) => {
  const { app, start } = setUp(t)
  const deploy = (name: string) => {
    mkdirSync(join(app, name))
    writeFileSync(join(app, name, 'c.json'), '{ "envFile": "vars" }')
    writeFileSync(join(app, name, 'vars'), `SECRET=${name}`)
    symlinkSync(name, join(app, 'next'))
    renameSync(join(app, 'next'), join(app, 'current'))
  }
  deploy('one')
  const run = await start('--config', 'current/c.json')
  await run.waitForOutput(`the parent relies on ${app}/current/c.json`)
  const oldPid = run.process.pid as number
  deploy('two')
  t.match(await change(run, oldPid, 'SIGHUP'), /^reloaded/)
  deploy('three')
  const pid = Number(/is up, pid (\d+)/.exec(await change(run, oldPid, 'SIGUSR2'))?.[1])
  await waitUntil(() => !isAlive(oldPid), 'the old parent to exit')
  t.equal(await fetchBody(run.address()), 'three')
  signal(pid, 'SIGTERM')
  await run.end(t)
})

test('user option: warns at startup if kids can write the package.json behind npm start', {
  skip,
}, async (t) => {
  const { root } = setUp(t)
  const file = join(root, 'package.json')
  writeFileSync(file, '{ "scripts": { "start": "node app/app.cjs" } }')
  chownSync(file, uid, uid)
  const args = ['--user', `${uid}`, '--group', `${uid}`, '--control', 'off', 'npm', 'start']
  const run = await startServer(t, args, { cwd: root })
  await run.waitForOutput(`can write to ${file}, and the parent relies on ${file}`)
  await run.stop(t)
})
