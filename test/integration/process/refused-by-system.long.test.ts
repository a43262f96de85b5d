/** If the system refuses a spawn or a signal, the parent logs that and keeps working. */

import { test } from 'tap'
import { limitDescriptors } from '../../suites/faults/fd-limit.js'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { waitUntil } from '../../support/harness/processes.js'
import { fixture } from '../../support/harness/test-server.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'
import { noOtherUser } from './another-user.js'

test('upgrade: fails cleanly on EMFILE, and the old parent keeps serving', {
  skip: skipIfMissing('prlimit'),
}, async (t) => {
  const deploy = new DeployDirectory(t)
  const server = await ServerUnderLoad.ready(t, [
    '--handler',
    deploy.handler,
    '--kids',
    '1',
    '--upgrade',
    'on',
  ])
  const { parent } = server
  const failures: string[] = []
  const isReplaced = () => server.lines(/^ready: /).length > 1
  while (!isReplaced() && failures.length < 20) {
    const restoreLimit = limitDescriptors(parent, failures.length)
    server.signal('SIGUSR2')
    await waitUntil(
      () => isReplaced() || server.lines(/^upgrade failed: /).length > failures.length,
      `the end of an upgrade with ${failures.length} descriptors`,
    )
    // A parent that was replaced may have exited already.
    if (isReplaced()) break
    restoreLimit()
    failures.push(server.lines(/^upgrade failed: /).at(-1) as string)
    t.match(await server.ask(), /^one /)
  }
  for (const failure of failures)
    t.match(failure, /^upgrade failed: .+; this parent keeps serving$/)
  t.match(failures.join('\n'), /: spawn failed with EMFILE \(too many open files; raise/)
  await server.end(t)
})

test('stop: a parent that may not signal its kids stops them through their pipes', {
  skip: noOtherUser || skipIfMissing('setpriv'),
}, async (t) => {
  const runOptions = { node: 'setpriv', flags: ['--bounding-set', '-kill', process.execPath] }
  const args = ['--handler', fixture('handlers/says-its-pid.js'), '--kids', '2', '--user', 'nobody']
  const server = await ServerUnderLoad.ready(t, args, undefined, runOptions)
  server.signal('SIGQUIT')
  t.equal(await server.run.end(t), 0, 'exit code')
  t.strictSame(unexpectedWarnings(server.run.log), [])
})
