/** Tests the pure parts of `herd test`: addresses, roles and verdicts. Nothing here connects. */

import t from 'tap'
import { UsageError } from '../../../../../src/common/errors.js'
import { selectBackends } from '../../../../../src/tools/herd/probe/backends.js'
import type { Observations } from '../../../../../src/tools/herd/probe/observe.js'
import { buildTestPlots } from '../../../../../src/tools/herd/probe/plots.js'
import { assignRoles } from '../../../../../src/tools/herd/probe/processes.js'
import { nameServer, parseProgram } from '../../../../../src/tools/herd/probe/program.js'
import { formatResult, renderResult } from '../../../../../src/tools/herd/probe/report.js'
import { buildResult } from '../../../../../src/tools/herd/probe/result.js'
import {
  parseTarget,
  requireLocalHosts,
  selectListeners,
} from '../../../../../src/tools/herd/probe/target.js'
import { selectWaiters } from '../../../../../src/tools/herd/probe/waiters.js'
import type { Probe } from '../../../../../src/tools/herd/probe/wakeups.js'
import { selectWorkers } from '../../../../../src/tools/herd/probe/workers.js'
import { seededRandom } from '../../../../../src/tools/herd/statistics/random.js'
import fc from '../../../../support/harness/fast-check.js'
import { parseXml } from '../../../../support/harness/xml.js'

t.test('parseTarget: accepts URLs, ports and Unix sockets', async (t) => {
  for (const [address, endpoint] of [
    ['8000', { host: '', port: 8000 }],
    [':8000', { host: '', port: 8000 }],
    ['[0::1]:81', { host: '::1', port: 81 }],
    ['HTTP://LocalHost', { host: 'localhost', port: 80 }],
    ['http://[::ffff:127.0.0.1]:81/a', { host: '127.0.0.1', port: 81 }],
    ['tcp://localhost:81', { host: 'localhost', port: 81 }],
    ['scgi://[::1]:81', { host: '::1', port: 81 }],
    ['unix:app', { path: 'app' }],
    ['app.sock', { path: 'app.sock' }],
    ['/run/a:1', { path: '/run/a:1' }],
  ] as const)
    t.strictSame(parseTarget(address, undefined).endpoint, endpoint, address)
  for (const address of [
    '',
    '0',
    '65536',
    'localhost',
    'localhost:80/a',
    'ftp://a/',
    'tcp://a:1/b',
    'http://',
  ])
    t.throws(() => parseTarget(address, undefined), /^ADDRESS must be/, address)
  for (const address of ['https://localhost/', 'tls://localhost:81'])
    t.throws(() => parseTarget(address, undefined), /does not use TLS/, address)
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

t.test('nameServer: gives the command, not the path of its interpreter', async (t) => {
  for (const [expected, ...commandLines] of [
    ['gunicorn', '/usr/bin/python3.11|/usr/bin/gunicorn|-c|conf.py'],
    ['uvicorn', 'python|-c|import multiprocessing', 'python|-X|dev|-m|uvicorn'],
    ['puma', 'puma: cluster worker 0: 12 [/srv/app]'],
    ['haproxy', '/usr/sbin/haproxy|-f|a.cfg'],
    ['server.js', '/opt/bin/node|--import|tsx|--no-warnings|/srv/server.js'],
    ['app.jar', 'java|-Xmx1g|-jar|app.jar'],
    ['node', '/opt/bin/node|-e|secret()'],
    ['', ''],
  ])
    t.equal(nameServer(commandLines.map((line) => parseProgram(line.split('|')))), expected)
})

t.test('selectWaiters: counts only threads that can be waiting on the listener', async (t) => {
  for (const [name, channels, epollWatchers, count] of [
    ['Node.js', ['ep_poll', 'ep_poll', 'futex_wait_queue'], 1, 1],
    ['a kid that awaits orders', ['ep_poll', 'ep_poll'], 0, 0],
    ['HAProxy', ['do_epoll_wait', 'do_epoll_wait'], 2, 2],
    ['other calls', ['do_select', 'poll_schedule_timeout.constprop.0', 'inet_csk_accept'], 0, 3],
    ['behind a lock', ['locks_lock_inode_wait'], 1, 0],
    ['a kernel without wchan', ['0', ''], 1, 0],
  ] as const)
    t.equal(selectWaiters(0, new Map(channels.entries()), epollWatchers).count, count, name)
})

/** A probe in which these processes wake once. */
function buildProbe(loaded: readonly number[], idle: readonly number[] = []): Probe {
  const buildInterval = (pids: readonly number[]) => ({
    durationMs: 5,
    activityById: new Map(pids.map((pid) => [pid, { wakeups: 1, cpuUs: 10, runDelayUs: 0 }])),
  })
  return { loaded: buildInterval(loaded), idle: buildInterval(idle) }
}

t.test('selectWorkers: tells workers from parents and helpers', async (t) => {
  // init has started the server 2, with the children 3 to 5 and the grandchildren 6 to 8.
  // biome-ignore format: a table
  const tree = new Map([[2, 1], [3, 2], [4, 2], [5, 2], [6, 3], [7, 4], [8, 5], [9, 1]])
  type Pids = number[]
  // biome-ignore format: one case per line
  const cases: [name: string, holders: Pids, served: Pids, woken: Pids, workers: Pids, onPipe?: number][] = [
    ['a shared listener', [2, 3, 4], [3, 3, 3], [3], [3, 4]],
    ['socket activation', [1, 2, 3, 4], [], [], [3, 4]],
    ['SO_REUSEPORT', [3, 4, 5], [], [4], [3, 4, 5]],
    ['a parent that serves too', [2, 3, 4], [2, 3, 4], [], [2, 3, 4]],
    ['a parent that wins every race', [2, 3, 4], [2], [2, 3, 4], [2, 3, 4]],
    ['a parent that gives orders', [2, 3, 4, 5], [], [2, 3], [3, 4, 5]],
    ['passed connections', [2], [2, 3, 4, 3], [], [3, 4]],
    ['passed connections that are seldom seen', [2], [3], [], [3, 4, 5]],
    ['one process with helpers', [2], [2, 2, 2, 2], [2], [2]],
    ['one process whose helpers have the listener', [2, 3, 4], [2], [2], [2]],
    ['a logger that has the listener', [2, 3, 4, 5], [3], [3, 5], [3, 4], 5],
    ['a helper that sleeps through a herd', [2, 3, 4, 5], [3], [3, 4], [3, 4]],
    ['workers with children', [2, 3, 4, 5, 6, 7, 8], [3], [3], [3, 4, 5]],
    ['workers with children, never seen serving', [2, 3, 4, 6, 7], [], [3, 4], [3, 4]],
  ]
  for (const [name, holders, served, woken, expected, onPipe] of cases) {
    const processes = assignRoles(holders, tree).map((each) => ({
      ...each,
      program: parseProgram([]),
      waiters: selectWaiters(0, new Map([[0, each.pid === onPipe ? 'pipe_read' : 'do_select']]), 0),
    }))
    const workers = selectWorkers({ processes, probes: [buildProbe(woken)], bursts: [served] })
    t.strictSame(
      workers.map(({ pid }) => pid),
      expected,
      name,
    )
  }
})

t.test('selectBackends: a backend wakes for every request, and seldom otherwise', async (t) => {
  const neighbors = ['backend', 'busy', 'idle', 'sporadic'].map((address, pid) => ({
    address,
    program: '',
    pids: [pid],
  }))
  const probes = Array.from({ length: 16 }, (_, i) => buildProbe(i % 2 ? [0, 1] : [0, 1, 3], [1]))
  t.strictSame(selectBackends(neighbors, probes), [
    { address: 'backend', program: '', wakeupsPerConnection: 1 },
  ])
  t.strictSame(selectBackends(neighbors, probes.slice(0, 2)), [], 'two probes prove nothing')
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
  waitingWorkers = Number.POSITIVE_INFINITY,
  command = '<server>\x1b',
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
    return { durationMs, activityById: new Map(activities) }
  }
  const probes = Array.from({ length: count }, (_, i) => ({
    loaded: buildInterval(i % workers),
    idle: buildInterval(),
  }))
  return {
    processes: pids.map((pid) => ({
      pid,
      parentPid: undefined,
      role: 'acceptor',
      program: parseProgram(command.split(' ')),
      waiters: { channel: '', count: Number(pid < waitingWorkers), threads: [] },
    })),
    threadProbes: [],
    backends: [],
    changedProcesses: 0,
    probes,
    outcomes: probes.map(() => ({ isFailed: false, latencyUs: 300, httpStatus: 200 })),
    burstSize: 4,
    bursts: [],
    otherConnections: { opened: 0, kept: 0 },
    otherCpuShare: 0,
  }
}

/** Processes without a herd among them, of whose threads `bystanders` wake needlessly. */
function simulateThreads(workers: number, count: number, bystanders: number): Observations {
  const observed = simulate({ workers })
  const processes = observed.processes.map((each) => {
    const threads = Array.from({ length: count }, (_, i) => each.pid * count + i)
    return { ...each, waiters: { channel: '', count, threads } }
  })
  const threadProbes = simulate({ workers: workers * count, bystanders }).probes
  return { ...observed, processes, threadProbes }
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
    ['a worker counts once', simulate({ bystanders: 7, bystanderWakeups: 2 }), true, 'wakes 8.0 of 8'],
    ['an accept mutex of two', simulate({ workers: 2, bystanders: 1, waitingWorkers: 1 }), false, 'only one waits'],
    ['two whose waits are hidden', simulate({ workers: 2, bystanders: 1, waitingWorkers: 0 }), null, 'accept lock'],
    ['a herd at the lock', simulate({ bystanders: 7, waitingWorkers: 1 }), true, '8.0 of 8'],
    ['all threads wake', simulateThreads(1, 8, 7), true, '8.0 of 8 threads'],
    ['one thread wakes', simulateThreads(1, 8, 0), false, '1.0 of 8 threads'],
    ['both threads wake', simulateThreads(1, 2, 1), null, 'passing it'],
    ['a herd in each process', simulateThreads(4, 4, 3), true, '4.0 of 16 threads'],
    ['a handoff in each process', simulateThreads(4, 2, 1), false, '1.0 of 4 workers'],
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
    ['a crash', { ...herd, probes: [], outcomes: [failure] }, null, 'stopped replying'],
  ]
  for (const [name, observed, isHerd, verdict] of cases) {
    const result = buildResult('port 1', observed)
    t.equal(result.isHerd, isHerd, name)
    t.match(result.verdict, verdict, name)
    t.equal(result.advice.length, isHerd === false ? 0 : 1, `${name}: a cure or a next step`)
    t.notMatch(formatResult(result), /NaN|undefined|.{81}/, name)
    t.match(parseXml(renderResult(result, buildTestPlots(result, observed))).text, '<server>?')
  }
})

t.test('herd test: gives the cost of a herd, its cure, and what was not measured', async (t) => {
  const backends = [{ address: '127.0.0.1:81', program: 'puma', wakeupsPerConnection: 9 }]
  for (const [observed, expected] of [
    [simulate({ bystanders: 7 }), /cost 70 .s .* 7% of a core at 1,000 connections\/s\. {2}/],
    [simulate({ workers: 4, bystanders: 3 }), /cost 30 .s .* 3% .* That is negligible/],
    [simulate({ bystanders: 7, command: 'uwsgi' }), /--thunder-lock.*herd\.md\.$/],
    [simulate({ bystanders: 7, command: 'node a.js' }), /SCHED_RR/],
    [simulateThreads(1, 8, 7), /cost 70 .*fewer threads/],
    [simulate({ command: 'nginx: worker' }), /Only nginx was measured\. If it is a proxy/],
    [{ ...simulate({}), backends }, /also woke 127\.0\.0\.1:81 \(puma\)/],
  ] as const)
    t.match(formatResult(buildResult('', observed)).replaceAll('\n', ' '), expected)
  t.equal(buildResult('', simulate({ bystanders: 1 })).needlessCpuUsPerConnection, null)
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
