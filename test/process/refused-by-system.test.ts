/** If the system refuses a spawn or a signal, the parent logs that and keeps working. */

import { test } from 'tap'
import { limitDescriptors } from '../faults/shortage.js'
import { complaints } from '../harness/complaints.js'
import { until } from '../harness/processes.js'
import { fixture } from '../harness/served.js'
import { noOtherUser } from './another-user.js'
import { Deploy, Signalled } from './deploy.js'
import { without } from './peers.js'

test('upgrade: fails cleanly on EMFILE, and the old parent keeps serving', {
  skip: without('prlimit'),
}, async (t) => {
  const deploy = new Deploy(t)
  const server = await Signalled.ready(t, [
    '--handler',
    deploy.handler,
    '--kids',
    '1',
    '--upgrade',
    'on',
  ])
  const { parent } = server
  const whys: string[] = []
  const isReplaced = () => server.lines(/^ready: /).length > 1
  while (!isReplaced() && whys.length < 20) {
    const allow = limitDescriptors(parent, whys.length)
    server.signal('SIGUSR2')
    await until(
      () => isReplaced() || server.lines(/^upgrade failed: /).length > whys.length,
      `the end of an upgrade with ${whys.length} descriptors`,
    )
    allow()
    if (isReplaced()) break
    whys.push(server.lines(/^upgrade failed: /).at(-1) as string)
    t.match(await server.ask(), /^one /)
  }
  for (const why of whys) t.match(why, /^upgrade failed: .+; this parent keeps serving$/)
  t.match(whys.join('\n'), /: spawn failed with EMFILE \(too many open files; raise/)
  await server.end(t)
})

test('stop: a parent that may not signal its kids stops them through their pipes', {
  skip: noOtherUser || without('setpriv'),
}, async (t) => {
  const how = { node: 'setpriv', flags: ['--bounding-set', '-kill', process.execPath] }
  const args = ['--handler', fixture('handlers/says-its-pid.js'), '--kids', '2', '--user', 'nobody']
  const server = await Signalled.ready(t, args, undefined, how)
  server.signal('SIGINT')
  t.equal(await server.run.end(t), 0, 'exit code')
  t.strictSame(complaints(server.run.log), [])
})
