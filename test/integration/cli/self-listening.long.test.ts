/** A release that cannot reach its database does not replace an exported app that listens itself. */

import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, freePorts } from '../../support/harness/run.js'

const keepsTrying = 'setInterval(() => {}, 60_000)'
const givesUp = "Promise.reject(new Error('no database')).then(listen).catch(console.error)"
const listensEarly = 'setTimeout(listen, 50)'
/** Makes the call only after the export has been served. */
const afterRequest = (call: string) => `onRequest = () => { onRequest = () => {}; ${call} }`

async function start(t: Test, startup: string, flags = ['--kids', '1']) {
  const directory = shortTempDirectory(t)
  const port = await freePorts(2)
  function deploy(name: string, code: string): void {
    mkdirSync(join(directory, name))
    writeFileSync(
      join(directory, name, 'app.cjs'),
      `let onRequest = () => {}
      const port = ${port}
      const app = module.exports = (req, res) => { onRequest(); res.end('${name}') }
      const listen = (at = port, handler = app) =>
        require('node:http').createServer(handler).listen(at, () => console.log('has listened'))
      ${code}`,
    )
    symlinkSync(name, join(directory, 'next'))
    renameSync(join(directory, 'next'), join(directory, 'current'))
  }
  deploy('old', startup)
  const control = ['--control', join(directory, 'control')]
  const args = flags.map((flag) => flag.replace('PORT', `${port}`))
  const run = new CliRun(t, [...control, ...args, join(directory, 'current/app.cjs')], {
    env: { PORT: `${port}` },
  })
  await run.ready()
  async function answer(): Promise<string> {
    const { failed, text } = await sendRequest(`127.0.0.1:${port}`, '/')
    return failed ?? text
  }
  async function ctl(...command: string[]) {
    const client = new CliRun(t, ['ctl', ...control, ...command])
    return { code: await client.end(t, 120_000), stderr: client.stderr }
  }
  t.equal(await answer(), 'old')
  if (startup.includes('listen')) await run.logged(/^has listened/)
  return { run, deploy, answer, ctl }
}

test('app that listens itself', async (t) => {
  t.jobs = 3
  t.setTimeout(300_000)
  const exited = /exited without calling listen\(\).*readyTimeout.*reload --force.*no database/
  const timedOut = /has not called listen\(\) after \d+ s.*readyTimeout.*reload --force/
  const late = afterRequest('listen()')
  for (const [title, command, old, next, flags, message] of [
    ['keeps trying for 60 s', 'reload', listensEarly, keepsTrying, [], timedOut],
    [
      'misses readyTimeout',
      'reload',
      listensEarly,
      keepsTrying,
      ['--ready-timeout', '8s'],
      timedOut,
    ],
    [
      'misses readyTimeout',
      'upgrade',
      listensEarly,
      keepsTrying,
      ['--ready-timeout', '8s', '--upgrade', 'on'],
      timedOut,
    ],
    ['gives up', 'reload', listensEarly, givesUp, [], exited],
    ['gives up', 'upgrade', listensEarly, givesUp, ['--upgrade', 'on'], exited],
    ['follows a synchronous listen()', 'reload', 'listen()', givesUp, [], exited],
    ['follows a takeover', 'reload', late, givesUp, [], exited],
    ['follows a takeover of --listen', 'reload', late, givesUp, ['--listen', 'PORT'], exited],
    ['has no messages', 'reload', listensEarly, givesUp, ['--messages', 'off'], exited],
  ] as const)
    void t.test(`${command}: rejects a release without a database that ${title}`, async (t) => {
      t.setTimeout(200_000)
      const { run, deploy, answer, ctl } = await start(t, old, ['--kids', '1', ...flags])
      deploy('new', next)
      t.match(await ctl(command), { code: 1, stderr: message })
      t.equal(await answer(), 'old')
      await run.stop(t)
    })

  const metrics = afterRequest('listen(port + 1, (_, res) => res.end())')
  for (const [title, old, command, flags] of [
    ['with --force', listensEarly, ['reload', '--force'], undefined],
    ['under --single', listensEarly, ['reload'], ['--single']],
    ['under --single', listensEarly, ['upgrade'], ['--single', '--upgrade', 'on']],
    [
      'if a metrics server has listened first',
      afterRequest('listen(port + 1, () => {}); listen()'),
      ['reload'],
      undefined,
    ],
    ['after a late metrics server', metrics, ['reload'], undefined],
    ['after a second port beside PORT', afterRequest('listen(port + 1)'), ['reload'], undefined],
  ] as const)
    void t.test(`${command[0]}: serves the export of the new release ${title}`, async (t) => {
      const { deploy, answer, ctl } = await start(t, old, flags && [...flags])
      deploy('new', keepsTrying)
      t.match(await ctl(...command), { code: 0 })
      t.equal(await answer(), 'new')
    })

  void t.test('rollback: restores a release that only exports its app', async (t) => {
    const { run, deploy, answer, ctl } = await start(t, keepsTrying)
    deploy('new', listensEarly)
    t.match(await ctl('reload'), { code: 0 })
    t.match(await ctl('rollback'), { code: 0 })
    t.equal(await answer(), 'old')
    await run.stop(t)
  })

  void t.test('reload: the old release serves until a slow one listens', async (t) => {
    const { run, deploy, answer, ctl } = await start(t, listensEarly)
    deploy('new', `${keepsTrying}; process.once('SIGURG', () => listen())`)
    const [oldKid] = run.kids
    const reload = ctl('reload')
    await run.logged(/^waiting for the app to listen/)
    t.equal(await answer(), 'old')
    process.kill(run.kids.find((pid) => pid !== oldKid) as number, 'SIGURG')
    t.match(await reload, { code: 0 })
    deploy('broken', givesUp)
    t.match(await ctl('reload'), { code: 1 })
    t.equal(await answer(), 'new')
    await run.stop(t)
  })
})
