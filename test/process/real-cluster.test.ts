/** A program that forks observes the same of node:cluster as under plain node. */

import { test } from 'tap'
import { waitUntil } from '../harness/processes.js'
import { CliRun, fixture, freePorts } from '../harness/run.js'

const program = fixture('listening/observes-cluster.cjs')

for (const policy of ['rr', 'none']) {
  test(`node:cluster behaves as under node, with the scheduling policy ${policy}`, async (t) => {
    const env = { PORT: String(await freePorts(2)), NODE_CLUSTER_SCHED_POLICY: policy }
    const plain = new CliRun(t, [], { program, env })
    await waitUntil(() => plain.stdout.endsWith('\n'), 'the program to finish under node')
    await plain.signalAndWait('SIGTERM')

    const run = new CliRun(t, ['--control', 'off', program], { env })
    const { msg } = await run.logged(/^observed /)
    const parse = (line: string) => JSON.parse(line.slice('observed '.length))
    t.strictSame(parse(msg), parse(plain.stdout))
    t.match(parse(msg), { status: 200, crashed: [[7, null], false] }, 'it has run to its end')
    await run.stop(t)
  })
}
