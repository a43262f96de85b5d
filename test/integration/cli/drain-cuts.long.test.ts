/** `preforkd stop` and `reload` print what the kids have cut off. */

import { test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { childPids, letTimePass, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, runForStdout, startServer } from '../../support/harness/run.js'

const app = fixture('listening/shuts-down.js')

test('reload and stop commands: print which work a drain cut off, and the option that extends it', async (t) => {
  const timeouts = ['--leave-timeout', '8s', '--stop-timeout', '10m', '--wait-for-work', '200ms']
  const options = { env: { XDG_RUNTIME_DIR: shortTempDirectory(t) } }
  const run = await startServer(t, [...timeouts, app, 'exits'], options)
  const target = ['--pid', `${run.pid}`]
  const cut = (kid: number) =>
    `kid ${kid}: the app has unfinished background work: step "wait for work" is over (waitForWork gives more time); pending: a timer`
  for (const [command, kid] of [
    ['reload', 1],
    ['stop', 2],
  ] as const) {
    await fetchBody(run, '/work')
    const [, ...lines] = (await runForStdout(t, [command, ...target], options)).trim().split('\n')
    t.strictSame(lines, [cut(kid)], command)
  }
  await run.end(t)
})

test("stop command: prints that an app's signal listener has exceeded stopTimeout", async (t) => {
  const options = { env: { XDG_RUNTIME_DIR: shortTempDirectory(t) } }
  const run = await startServer(t, ['--stop-timeout', '6s', app, 'endless'], options)
  t.match(
    await runForStdout(t, ['stop', '--pid', `${run.pid}`], options),
    /\nkid 1: the shutdown is out of time: step "signal the app" is over \(stopTimeout gives more time\); pending: an async listener\b/,
  )
  await run.end(t)
})

// Without --force, one copy would wait for the request before its drain.
for (const [flags, reloadFlags, skipReason] of [
  [[], [], 'the reload saw no request that it can judge'],
  [['--reload-step', '0'], ['--force'], 'the reload was forced'],
] as const) {
  test(`reload command: names a running request, its time and the flag, once ${flags}`, async (t) => {
    const options = { env: { XDG_RUNTIME_DIR: shortTempDirectory(t) } }
    const streams = fixture('listening/streams.js')
    const run = await startServer(t, ['--leave-timeout', '10m', ...flags, streams], options)
    const client = run.client()
    client.send('POST /600000 HTTP/1.1\r\nHost: localhost\r\n\r\n')
    await client.waitFor(/begun/)
    // For 2 s a request counts as traffic, and the reload's check may or may not include it.
    await letTimePass(2_500)
    const [oldKid] = childPids(run.pid)
    const reload = new CliRun(t, ['reload', ...reloadFlags, '--pid', `${run.pid}`], options)
    await waitUntil(() => reload.stderr.includes('--leave-timeout'), 'the notice')
    // Ends the old kid, for which a reload with `reloadStep: 0` waits.
    process.kill(oldKid as number, 'SIGKILL')
    t.equal(await reload.end(t), 0)
    t.match(reload.stderr, /^preforkd: old kid 1 has 5\d\d s left to finish POST \/600000\n/)
    t.equal(reload.stderr.split('POST').length, 2)
    t.match(reload.stdout, `was not checked: ${skipReason}\n`)
    await client.drop()
    await run.stop(t)
  })
}

test('reload command: the warning for a listener that was cut names waitForWork and killChildren', async (t) => {
  const options = { env: { XDG_RUNTIME_DIR: shortTempDirectory(t) } }
  // The new kid's listener never ends either, so the final stop takes nearly all of stopTimeout.
  const timeouts = ['--leave-timeout', '6s', '--stop-timeout', '6s']
  const run = await startServer(t, [...timeouts, app, 'endless child'], options)
  await fetchBody(run, '/work')
  t.match(
    await runForStdout(t, ['reload', '--pid', `${run.pid}`], options),
    /"signal the app" is over \(leaveTimeout gives more time; with waitForWork 'off' the signal would have come \d s sooner; child processes keep running unless you set killChildren\)/,
  )
  await run.stop(t)
})
