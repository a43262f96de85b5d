/** The `event` field, as a program that reads the log of a real server sees it. */

import { existsSync, readFileSync } from 'node:fs'
import { test } from 'tap'
import { kidEventPrefix, logEvents } from '../../../src/common/log-events.js'
import { Client, resolveEndpoint } from '../../support/clients/tcp.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, runForStdout, startServer } from '../../support/harness/run.js'

const app = `
import { createServer } from 'node:http'
console.log('plain text')
console.log(JSON.stringify({ event: 'order.paid', msg: 'own event' }))
console.log(JSON.stringify({ event: 'kid.killed', stream: null, msg: 'imitation' }))
process.on('SIGTERM', () => {
  throw new Error('cannot shut down')
})
createServer((request, response) => response.end()).listen(0)
`

const handler = `
export function setup(kid) {
  kid.log.info({ event: 'handler.failed' }, 'own event')
  kid.log.info('no event')
}
export default () => {
  throw new Error('broken')
}
`

test("log events: from start to stop, preforkd's lines have a known event, and the app's keep theirs", async (t) => {
  const deploy = new DeployDirectory(t)
  deploy.write(app, 'app.mjs')
  const run = await startServer(t, ['--log-level', 'debug', deploy.path('app.mjs')])
  const parentEvents = () => run.log.filter(({ stream }) => !stream).map(({ event }) => event)
  const waitFor = (event: string, count = 1) =>
    waitUntil(() => parentEvents().filter((each) => each === event).length >= count, event)

  process.kill(run.kids[0] as number, 'SIGKILL')
  await waitFor('kid.up', 2)
  run.signal('SIGHUP')
  await waitFor('reload.completed')
  deploy.write("throw new Error('broken')", 'app.mjs')
  run.signal('SIGHUP')
  await waitFor('reload.failed')
  await run.stop(t)

  const milestones = [
    'server.ready',
    'kid.crashed',
    'reload.completed',
    'reload.failed',
    'server.stopping_gracefully',
    'server.stopped',
  ]
  const events = parentEvents() as string[]
  t.strictSame([...new Set(events.filter((event) => milestones.includes(event)))], milestones)
  const known: readonly string[] = logEvents.filter((event) => !event.startsWith(kidEventPrefix))
  t.strictSame(
    events.filter((event) => !known.includes(event)),
    [],
    'each line of the parent has a known event',
  )
  t.notOk(events.includes('kid.killed'), "an app's line cannot pass for one of the parent")
  const linesOfKid = (number: number) =>
    run.log.filter(({ kid, stream }) => stream && kid === number)
  t.strictSame(
    linesOfKid(1).map(({ event, stream, msg }) => [event, stream, msg]),
    [
      [undefined, 'stdout', 'plain text'],
      ['order.paid', 'stdout', 'own event'],
      ['kid.killed', 'stdout', 'imitation'],
    ],
  )
  t.match(
    linesOfKid(2).find(({ msg }) => msg === 'a listener for SIGTERM failed'),
    { event: 'preforkd.shutdown.signal_listener_failed' },
    "preforkd's own line in a kid has a prefix",
  )
})

test("log events: the logs command shows the event of a kid.log line, but not preforkd's own events", async (t) => {
  const deploy = new DeployDirectory(t, handler)
  const env = { HOME: deploy.directory }
  const logFile = deploy.path('log')
  const address = deploy.path('socket')
  const args = ['--handler', deploy.handler, '--kids', '1', '--listen', `unix:${address}`]
  const run = new CliRun(t, [...args, '--name', 'shop', '--log-file', logFile], { env })
  const isLogged = (event: string) =>
    existsSync(logFile) && readFileSync(logFile, 'utf8').includes(event)
  await waitUntil(() => isLogged('server.ready'), 'the start')
  await new Client(resolveEndpoint(address)).outcome
  await waitUntil(() => isLogged('preforkd.handler.failed'), 'the failure of the handler')
  await run.stop(t)

  const text = await runForStdout(t, ['logs', 'shop'], { env })
  t.match(text, /kid 1 \| own event \{"event":"handler.failed"\}$/m)
  t.match(text, /kid 1 \| no event$/m)
  t.match(text, /kid 1 \| the handler failed; its connection is closed$/m)
  t.match(text, /ready: 1 kid/)
  t.equal(text.match(/"event"|server\.ready/g)?.length, 1, 'no other event is shown')
})
