/** `preforkd stop` and `reload` print what the kids have cut off. */

import { test } from 'tap'
import { fetchBody } from '../clients/http.js'
import { shortTempDirectory } from '../harness/addresses.js'
import { fixture, runForStdout, startServer } from '../harness/run.js'

const app = fixture('listening/shuts-down.js')

test('reload and stop commands: print which work a drain cut off, and the option that extends it', async (t) => {
  const timeouts = ['--leave-timeout', '8s', '--stop-timeout', '10m', '--wait-for-work', '200ms']
  const options = { env: { XDG_RUNTIME_DIR: shortTempDirectory(t) } }
  const run = await startServer(t, [...timeouts, app, 'exits'], options)
  const target = ['--pid', `${run.pid}`]
  const cut = (kid: number) =>
    `kid ${kid}: the program must end although it still works after its responses: the app has unfinished background work, and step "wait for work" is over (waitForWork gives more time); pending: a timer`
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
