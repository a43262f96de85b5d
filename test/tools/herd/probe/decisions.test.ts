/** Tests the pure parts of `herd test`: addresses, roles and verdicts. Nothing here connects. */

import t from 'tap'
import { UsageError } from '../../../../src/common/errors.js'
import type { Observations } from '../../../../src/tools/herd/probe/observe.js'
import { buildTestPlots } from '../../../../src/tools/herd/probe/plots.js'
import { assignRoles, selectWorkers } from '../../../../src/tools/herd/probe/processes.js'
import { formatResult, renderResult } from '../../../../src/tools/herd/probe/report.js'
import { buildResult } from '../../../../src/tools/herd/probe/result.js'
import {
  parseTarget,
  requireLocalHosts,
  selectListeners,
} from '../../../../src/tools/herd/probe/target.js'
import { seededRandom } from '../../../../src/tools/herd/statistics/random.js'
import fc from '../../../harness/fast-check.js'
import { parseXml } from '../show/xml.js'

t.test('parseTarget: accepts URLs, ports and Unix sockets', async (t) => {
  for (const [address, endpoint] of [
    ['8000', { host: '', port: 8000 }],
    [':8000', { host: '', port: 8000 }],
    ['[0::1]:81', { host: '::1', port: 81 }],
    ['HTTP://LocalHost', { host: 'localhost', port: 80 }],
    ['http://[::ffff:127.0.0.1]:81/a', { host: '127.0.0.1', port: 81 }],
    ['unix:app', { path: 'app' }],
    ['app.sock', { path: 'app.sock' }],
    ['/run/a:1', { path: '/run/a:1' }],
  ] as const)
    t.strictSame(parseTarget(address, undefined).endpoint, endpoint, address)
  for (const address of ['', '0', '65536', 'localhost', 'localhost:80/a', 'ftp://a/', 'http://'])
    t.throws(() => parseTarget(address, undefined), /^ADDRESS must be/, address)
  t.throws(() => parseTarget('https://localhost/', undefined), /does not use TLS/)
  t.throws(() => parseTarget('http://localhost/', 'x'), /^--send needs/)
})

t.test('parseTarget: builds the request, and keeps secrets out of the label', async (t) => {
  t.equal(parseTarget('1', '\u00e9\\r\\n\\xff\\\\n').request.toString('hex'), 'c3a90d0aff5c6e')
  const { label, request } = parseTarget('http://me:a%40b@localhost:81/a b?key=1', undefined)
  t.equal(label, 'http://localhost:81/a%20b')
  t.match(`${request}`, 'GET /a%20b?key=1 HTTP/1.1\r\nHost: localhost:81\r\n')
  t.match(`${request}`, `Basic ${btoa('me:a@b')}\r\n`)
})

t.test('parseTarget: hostile input gives a target or a UsageError', async () => {
  const piece = fc.oneof(
    fc.string(),
    fc.constantFrom('http://', 'unix:', '[', '::', ']', ':80', '%', '@'),
  )
  fc.assert(
    fc.property(fc.array(piece), (pieces) => {
      try {
        return parseTarget(pieces.join(''), undefined).label !== ''
      } catch (error) {
        return error instanceof UsageError
      }
    }),
  )
})

t.test('requireLocalHosts: refuses the addresses of other machines', async (t) => {
  const filter = (...hosts: string[]) => requireLocalHosts('it', hosts, ['::1', '192.0.2.1'])
  t.strictSame(filter('0.0.0.0', '::', '127.0.0.9'), ['127.0.0.1', '::1', '127.0.0.9'])
  t.strictSame(filter('192.0.2.2', '192.0.2.1'), ['192.0.2.1'])
  for (const host of ['192.0.2.2', '2001:db8::1', '127.example'])
    t.throws(() => filter(host), /^it is not on this machine/, host)
})

t.test('selectListeners: picks the sockets that the kernel would pick', async (t) => {
  const [v4, v6] = ['127.0.0.1', '::1']
  for (const [hosts, addresses, expected] of [
    [[v4], ['0.0.0.0:80', '127.0.0.1:80', '127.0.0.1:80'], { host: v4, inodes: [1, 2] }],
    [[v4], ['[::]:80', '0.0.0.0:80'], { host: v4, inodes: [1] }],
    [[v4], ['[::]:80'], { host: v4, inodes: [0] }],
    [[v4, v6], ['[::]:80'], { host: v6, inodes: [0] }],
    [[v4], ['[::ffff:7f00:1]:80'], { host: v4, inodes: [0] }],
    [[v6], ['0.0.0.0:80', '[::1]:81'], undefined],
  ] as const) {
    const listeners = addresses.map((address, inode) => ({ address, inode }))
    t.strictSame(selectListeners(hosts, 80, listeners), expected, addresses.join())
  }
})

t.test('selectWorkers: tells workers from parents and helpers', async (t) => {
  // init has started the server 2, with three children, and the unrelated process 9.
  // biome-ignore format: a table
  const tree = new Map([[2, 1], [3, 2], [4, 2], [5, 2], [9, 1]])
  for (const [name, holders, served, expected] of [
    ['a shared listener', [2, 3, 4], [3, 3, 3], [3, 4]],
    ['socket activation', [1, 2, 3, 4], [], [3, 4]],
    ['SO_REUSEPORT', [3, 4, 5], [], [3, 4, 5]],
    ['a parent that serves too', [2, 3, 4], [2, 3, 4], [2, 3, 4]],
    ['passed connections', [2], [2, 3, 4, 3], [3, 4]],
    ['passed connections that are seldom seen', [2], [3], [3, 4, 5]],
    ['one process with helpers', [2], [2, 2, 2, 2], [2]],
  ] as const)
    t.strictSame(selectWorkers(assignRoles(holders, tree), served), expected, name)
})

/** A server whose workers take turns. The next `bystanders` workers wake too. */
function simulate({
  workers = 8,
  count = 150,
  serverWakeups = 2,
  bystanders = 0,
  bystanderWakeups = 1,
  idlePerSecond = 0,
  runDelayUs = 0,
  seed = 1,
}): Observations {
  const random = seededRandom(seed)
  const pids = Array.from({ length: workers }, (_, pid) => pid)
  const buildInterval = (server?: number) => {
    const durationMs = 5 + 2 * random()
    const activities = pids.map((pid) => {
      let wakeups = Math.floor((idlePerSecond * durationMs) / 1000 + random())
      if (pid === server) wakeups += serverWakeups
      else if (server !== undefined && (pid - server + workers) % workers <= bystanders)
        wakeups += bystanderWakeups
      return [pid, { wakeups, cpuUs: pid === server ? 500 : 10 * wakeups, runDelayUs }] as const
    })
    return { durationMs, activityByPid: new Map(activities) }
  }
  const probes = Array.from({ length: count }, (_, i) => ({
    loaded: buildInterval(i % workers),
    idle: buildInterval(),
  }))
  return {
    program: '<server>\x1b',
    processes: pids.map((pid) => ({ pid, role: 'acceptor' })),
    changedProcesses: 0,
    probes,
    outcomes: probes.map(() => ({ isFailed: false, latencyUs: 300, httpStatus: 200 })),
    burstSize: 4,
    bursts: [],
    otherConnections: { opened: 0, kept: 0 },
    otherCpuShare: 0,
  }
}

t.test('herd test: the verdict counts workers, and says when it cannot tell', async (t) => {
  const herd = simulate({ bystanders: 7 })
  const failure = { isFailed: true, latencyUs: undefined, httpStatus: undefined }
  // biome-ignore format: one case per line
  const cases: [string, Observations, boolean | null, string][] = [
    ['all wake', herd, true, '8.0 of 8'],
    ['both wake', simulate({ workers: 2, bystanders: 1 }), true, '2.0 of 2'],
    ['a part of many wakes', simulate({ workers: 64, bystanders: 11, count: 20 }), true, '12.0 of 64'],
    ['database queries', simulate({ serverWakeups: 30 }), false, '1.0 of 8'],
    ['two wake many times', simulate({ serverWakeups: 30, bystanders: 1, bystanderWakeups: 20 }), false, 'No herd'],
    ['an accept mutex', simulate({ bystanders: 1 }), false, '2.0 of 8'],
    ['a borderline case', simulate({ bystanders: 3, idlePerSecond: 100 }), null, 'between'],
    ['one worker', simulate({ workers: 1 }), null, 'single worker'],
    ['slow requests', simulate({ count: 3 }), null, 'too slow'],
    ['restless workers', simulate({ idlePerSecond: 900 }), null, 'unnoticed'],
    ['workers that wait for a CPU', simulate({ runDelayUs: 2_000 }), null, 'unnoticed'],
    ['the wrong processes', simulate({ serverWakeups: 0 }), null, 'no measurable'],
    ['recycled workers', { ...simulate({}), changedProcesses: 5 }, null, 'exited'],
    ['a few other clients', { ...herd, otherConnections: { opened: 50, kept: 0 } }, true, '8.0'],
    ['an app that calls itself', { ...herd, otherConnections: { opened: 1_050, kept: 0 } }, null, 'other clients'],
    ['workers that never sleep', { ...herd, probes: [] }, null, 'do not go to sleep'],
    ['a crash', { ...herd, processes: [], probes: [], outcomes: [failure] }, null, 'stopped replying'],
  ]
  for (const [name, observed, isHerd, verdict] of cases) {
    const result = buildResult('port 1', observed)
    t.equal(result.isHerd, isHerd, name)
    t.match(result.verdict, verdict, name)
    t.notMatch(formatResult(result), /NaN|undefined|.{81}/, name)
    t.match(parseXml(renderResult(result, buildTestPlots(result, observed))).text, '<server>?')
  }
})

t.test('herd test: idle wakeups change neither the verdict nor the figure', async () => {
  fc.assert(
    fc.property(fc.integer(), fc.nat(250), fc.boolean(), (seed, idlePerSecond, isHerd) => {
      const bystanders = isHerd ? 7 : 0
      const result = buildResult('', simulate({ seed, idlePerSecond, bystanders }))
      const error = Number(result.wakeupsPerConnection) - (2 + bystanders)
      return result.isHerd === isHerd && Math.abs(error) < 1
    }),
    { numRuns: 12 },
  )
})

t.test('herd test: bursts that each go to another worker are not an even spread', async (t) => {
  const bursts = [0, 1, 2].map((pid) => [pid, pid, pid, pid])
  const { burst } = buildResult('', { ...simulate({ workers: 3 }), bursts })
  t.strictSame(burst, { size: 4, perWorker: [4, 0, 0] })
})
