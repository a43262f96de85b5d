/**
 * A server in a cgroup with little memory, which only root can create. Run by `npm test -- --all`.
 */

import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { test } from 'tap'
import { cgroupDirectories } from '../../../src/system/processes/cgroups.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture } from '../../support/harness/run.js'

/** Creates a child cgroup with this limit in bytes; undefined if that is not permitted. */
function createCgroup(limit: number): string | undefined {
  const [own] = cgroupDirectories('memory')
  const group = `${own}/preforkd-test-${process.pid}`
  try {
    mkdirSync(group)
  } catch {
    return undefined
  }
  for (const name of ['memory.max', 'memory.limit_in_bytes']) {
    try {
      writeFileSync(`${group}/${name}`, `${limit}`, { flag: 'r+' })
      return group
    } catch {
      // cgroup v1 and v2 use different files, so try the other one.
    }
  }
  rmdirSync(group)
  return undefined
}

const cgroup = createCgroup(700e6)
const skip = cgroup === undefined && 'makes no control group: that takes root and a writable /sys'
const enterCgroupScript = `echo $$ >'${cgroup}/cgroup.procs' && exec "$@"`
const inCgroup = { node: 'sh', flags: ['-c', enterCgroupScript, 'sh', process.execPath] }

test('memory: a pool without maxKids stays within its cgroup limit across reloads, and loses no client', {
  skip,
}, async (t) => {
  const args = ['--handler', fixture('handlers/is-large.js'), '--listen', '127.0.0.1:0']
  const run = new CliRun(t, args, inCgroup)
  await run.ready()
  const results = new Map<string, number>()
  let isDone = false
  t.teardown(() => {
    isDone = true
  })
  const clients = Array.from({ length: 40 }, async () => {
    while (!isDone) {
      const { result } = await run.client().outcome
      results.set(result, (results.get(result) ?? 0) + 1)
    }
  })
  await run.logged(/^memory allows no more than \d kids: other processes use [\d.]+ MB of 700 MB,/)
  for (const generation of [2, 3, 4]) {
    run.signal('SIGHUP')
    await run.logged(new RegExp(`^reloaded: generation ${generation} `))
  }
  isDone = true
  await Promise.all(clients)
  t.same([...results.keys()], ['ok'])
  t.equal(run.lines(/^memory allows/).length, 1, 'the limit is logged once')
  t.same(run.lines(/ died/), [])
  // Read this while the server runs, because the system may remove an empty cgroup.
  const files = ['memory.events', 'memory.oom_control'].map((name) => `${cgroup}/${name}`)
  const events = readFileSync(files.find((file) => existsSync(file)) as string, 'utf8')
  t.match(events, /^oom_kill 0$/m)
  await run.stop(t)
})

test('memory: reload --force replaces a kid that fits only once, without an OOM kill', {
  skip,
}, async (t) => {
  const directory = shortTempDirectory(t)
  const [handler, control] = [`${directory}/handler.mjs`, ['--control', `${directory}/control`]]
  const deploy = (name: string) =>
    writeFileSync(
      handler,
      `globalThis.kept = Buffer.alloc(4e8, 1); export default (socket) => socket.end('${name}')`,
    )
  deploy('old')
  const args = ['--handler', handler, '--listen', '127.0.0.1:0', '--start-kids', '1', ...control]
  const run = new CliRun(t, args, inCgroup)
  await run.ready()
  deploy('new')
  const refused = new CliRun(t, ['reload', ...control])
  t.not(await refused.end(t), 0)
  t.match(refused.stderr, /memory is short .* reload --force/)
  t.equal(await new CliRun(t, ['reload', '--force', ...control]).end(t), 0)
  t.equal(await run.exchange(), 'new')
  t.strictSame(run.lines(/SIGKILL/), [])
  await run.stop(t)
})

test("memory: the test's cgroup is removed", { skip }, async () => {
  await waitUntil(() => {
    try {
      rmdirSync(`${cgroup}`)
      return true
    } catch {
      return false
    }
  }, 'the control group to be empty')
})
