/** A program that forks observes the same of node:cluster as under plain node. */

import { test } from 'tap'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'

const program = fixture('listening/observes-cluster.cjs')

for (const policy of ['rr', 'none']) {
  test(`node:cluster behaves as under node, with the scheduling policy ${policy}`, async (t) => {
    const env = { PORT: String(await freePorts(2)), NODE_CLUSTER_SCHED_POLICY: policy }
    const plainRun = new CliRun(t, [], { program, env })
    await waitUntil(() => plainRun.stdout.endsWith('\n'), 'the program to finish under node')
    await plainRun.signalAndWait('SIGTERM')

    const run = new CliRun(t, ['--control', 'off', program], { env })
    const { msg } = await run.logged(/^observed /)
    const parseObservation = (line: string) => JSON.parse(line.slice('observed '.length))
    t.strictSame(parseObservation(msg), parseObservation(plainRun.stdout))
    t.match(
      parseObservation(msg),
      { status: 200, crashed: [[7, null], false] },
      'it has run to its end',
    )
    await run.stop(t)
  })
}
