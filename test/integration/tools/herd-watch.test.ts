/**
 * Tests that `preforkd herd watch` reports the kids, context switches and backlogs of a small real
 * server, and what it cannot see.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { parseFlags } from '../../../src/cli/flags.js'
import { UsageError } from '../../../src/common/errors.js'
import type { SchedulingCost } from '../../../src/system/processes/scheduling-counters.js'
import { parseListeners } from '../../../src/system/sockets/tcp-listeners.js'
import {
  computeRates,
  describeLimitations,
  formatInterval,
} from '../../../src/tools/herd/watch/rates.js'
import { processStartTime, type Sample, takeSample } from '../../../src/tools/herd/watch/sample.js'
import { watchProcess } from '../../../src/tools/herd/watch/watch.js'
import {
  childPids,
  isAlive,
  signal as stop,
  waitUntil,
  withTimeout,
} from '../../support/harness/processes.js'

/**
 * A parent with a listener and two kids, which it wakes 50 times per second. They exit when it
 * does.
 */
const serverSource = `
  const { spawn } = require('node:child_process')
  const up = (port) => {
    const kids = [1, 2].map(() => spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'] }))
    setInterval(() => kids.forEach((kid) => kid.stdin.write('x')), 20)
    process.stdout.write(port + '\\n')
  }
  const listener = require('node:net').createServer((socket) => socket.on('error', () => {}))
  listener.listen({ host: '127.0.0.1', port: 0 }, () => up(listener.address().port))
  process.stdin.on('end', () => process.exit()).resume()
`

/** Starts the server, optionally behind a shell. Returns the spawned pid and the port. */
async function start(t: Test, behindShell: boolean): Promise<{ pid: number; port: number }> {
  const node = [process.execPath, '-e', serverSource]
  // A second command keeps the shell from exec'ing the first.
  const [command = '', ...args] = behindShell ? ['sh', '-c', '"$0" "$@"; true', ...node] : node
  const env = { PATH: process.env.PATH }
  const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'], env })
  const pid = child.pid as number
  const exited = once(child, 'exit')
  t.teardown(async () => {
    // The server and its kids exit on EOF of stdin.
    child.stdin.end()
    await withTimeout(exited, 'the server to end')
  })
  const [portLine] = await withTimeout(once(child.stdout, 'data'), 'its port')
  return { pid, port: Number(`${portLine}`) }
}

t.test(
  'herd watch: shows the kids, their activity and the backlog of a running server',
  async (t) => {
    const { pid, port } = await start(t, false)
    // A stopped server accepts nothing, so the connection stays in its backlog.
    await stop(pid, 'SIGSTOP')
    const client = connect(port, '127.0.0.1')
    t.teardown(() => client.destroy())
    await withTimeout(once(client, 'connect'), 'the connection')
    const texts: string[] = []
    const signal = new AbortController().signal
    await watchProcess(pid, {
      seconds: 2,
      write: (text) => texts.push(text),
      signal,
      intervalMs: 300,
    })
    t.equal(texts.length, 3, 'one write for the header, and one per sample')
    t.match(texts[0], /^time +pid +vol\/s +invol\/s +CPU % +delay ms\/s\n$/)
    const lines = (texts[2] ?? '')
      .trimEnd()
      .split('\n')
      .map((line) => line.replace(/^\d\d:\d\d:\d\d /, ''))
    t.match(lines[0], new RegExp(`^parent +${pid} `))
    t.strictSame(
      lines
        .slice(1, 3)
        .map((line) => Number(line.split(/ +/)[1]))
        .sort(),
      childPids(pid).sort(),
    )
    t.match(lines[3], /^kids +2 /)
    t.equal(lines[4], `queue 127.0.0.1:${port}: 1 waiting`)
    process.kill(pid, 'SIGCONT')
    const before = takeSample(pid)
    const countSwitches = () => {
      const after = takeSample(pid)
      if (before === undefined || after === undefined) throw new Error('it has gone')
      return after.kidPids.map((kid) => computeRates(kid, before, after)?.voluntarySwitchRate ?? 0)
    }
    await waitUntil(() => countSwitches().every((each) => each > 0), 'both kids to wake')
    await waitUntil(
      () => takeSample(pid)?.listeners[0]?.backlogLength === 0,
      'the queue to be empty',
    )

    const screens: string[] = []
    await watchProcess(pid, {
      seconds: 1,
      write: (text) => screens.push(text),
      signal,
      intervalMs: 50,
      rows: 9,
    })
    t.equal(screens.length, 1, 'a terminal gets one full redraw per sample')
    t.ok(screens[0]?.startsWith('\u001b[H\u001b[J'))
    t.match(screens[0], '... and 1 more kids', 'only as many kids as fit are shown')
  },
)

t.test(
  'herd watch: behind a wrapper process, the kids are the children of its only child',
  async (t) => {
    const { pid } = await start(t, true)
    const sample = takeSample(pid)
    const [parent] = childPids(pid)
    t.equal(sample?.parentPid, parent)
    t.strictSame([...(sample?.kidPids ?? [])].sort(), childPids(parent as number).sort())
    t.equal(sample?.listeners.length, 1, "the child's listener is found")
  },
)

t.test('herd watch: stops at once on abort, and reports when the server exits', async (t) => {
  const controller = new AbortController()
  const watching = watchProcess(process.pid, {
    seconds: Infinity,
    write: () => {},
    signal: controller.signal,
  })
  controller.abort()
  await withTimeout(watching, 'the watch to end')

  const sleeper = spawn('sleep', ['60'])
  const exited = once(sleeper, 'exit')
  const pid = sleeper.pid as number
  const texts: string[] = []
  const signal = new AbortController().signal
  const otherWatch = watchProcess(pid, {
    seconds: 1000,
    write: (text) => texts.push(text),
    signal,
    intervalMs: 20,
  })
  sleeper.kill('SIGKILL')
  await withTimeout(Promise.all([otherWatch, exited]), 'the end of both')
  t.equal(texts.at(-1), `process ${pid} has exited\n`)
  t.notOk(isAlive(pid))
  await t.rejects(
    watchProcess(pid, { seconds: 1, write: () => {}, signal }),
    new UsageError(`there is no process ${pid}`),
  )
})

const noCost: SchedulingCost = {
  voluntarySwitches: 0,
  involuntarySwitches: 0,
  cpuNs: 0,
  runQueueDelayNs: 0,
}

function sample(changes: Partial<Sample>): Sample {
  const otherFields = { listeners: [], listenOverflows: 0, listenDrops: 0, unreadablePids: [] }
  return {
    takenAt: 0,
    parentPid: 1,
    kidPids: [2, 3],
    costsByPid: new Map(),
    ...otherFields,
    ...changes,
  }
}

t.test('herd watch: rates are per second, never negative, and unknown for a new kid', async (t) => {
  const cost = { voluntarySwitches: 30, involuntarySwitches: 3, cpuNs: 15e6, runQueueDelayNs: 3e6 }
  // Assigns the costs to pids 1, 2 and so on.
  const buildCosts = (...all: SchedulingCost[]) => new Map(all.map((each, at) => [at + 1, each]))
  const before = sample({ costsByPid: buildCosts(cost, noCost) })
  const after = sample({
    takenAt: 1500,
    costsByPid: buildCosts(noCost, cost, cost),
    listenOverflows: 2,
    listenDrops: 3,
    listeners: [{ inode: 1, address: '[::1]:80', backlogLength: 7 }],
  })
  t.strictSame(computeRates(2, before, after), {
    voluntarySwitchRate: 20,
    involuntarySwitchRate: 2,
    cpuPercent: 1,
    runQueueDelayMs: 2,
  })
  t.match(computeRates(1, before, after), { voluntarySwitchRate: 0, cpuPercent: 0 })
  t.strictSame(
    formatInterval({ ...before, kidPids: [2, 4] }, after).map((line) =>
      line.replaceAll(/ +/g, ' '),
    ),
    [
      'parent 1 0 0 0 0',
      'kid 2 20 2 1 2',
      'kid 3 - - - -',
      'kids 2 20 2 1 2',
      'queue [::1]:80: 7 waiting',
      'kids: 1 started, 1 exited',
      'listeners of this machine overflowed 2 times, dropped 3',
    ],
  )
})

t.test('herd watch: explains which information is unavailable', async (t) => {
  t.strictSame(
    describeLimitations(
      sample({
        kidPids: [],
        unreadablePids: [7, 8],
        costsByPid: new Map([[7, { ...noCost, cpuNs: null }]]),
      }),
    ),
    [
      'process 1 has no kids',
      'this kernel has no schedstat: CPU and delay are unknown',
      'cannot read the descriptors of 2 processes (such as 7): run as their user or as root to see all queues',
    ],
  )
  t.strictSame(describeLimitations(sample({})), [
    'it has no TCP listener: /proc does not show the queue of a Unix socket',
  ])
})

t.test('parseListeners: reads listeners from /proc/net/tcp and tcp6', async (t) => {
  const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F40 00000000:0000 0A 00000000:0000000A 00:00000000 00000000     0        0 4711 1 0000
   1: 0100007F:1F40 0100007F:A000 01 00000000:00000000 00:00000000 00000000     0        0 4712 1 0000
   2: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 4713 1
   3: 0100007F:XXXX 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4714 1 0000
`
  t.strictSame(parseListeners(table), [
    { inode: 4711, address: '127.0.0.1:8000', backlogLength: 10 },
    { inode: 4713, address: '[::1]:80', backlogLength: 0 },
  ])
  t.strictSame(parseListeners(''), [])
})

t.test('herd watch and report: reject invalid pids, numbers and arguments', async (t) => {
  t.equal(processStartTime(4_194_305), undefined)
  const outcomeFor = async (...argv: string[]) => {
    try {
      const flags = parseFlags(['herd', ...argv])
      return flags.action === 'run' ? await flags.run() : flags.action
    } catch (error) {
      if (error instanceof UsageError) return error.message
      throw error
    }
  }
  for (const [argv, message] of [
    [['watch'], 'herd watch requires the pid of a server'],
    [['watch', 'x'], 'PID must be a process ID, not "x"'],
    [['watch', '0'], 'PID must be a process ID, not "0"'],
    [['watch', '4194305'], 'PID must be a process ID, not "4194305"'],
    [['watch', '4194304'], 'there is no process 4194304'],
    [['watch', '1', '2'], 'unexpected argument "2"'],
    [['watch', '1', '--seconds', '0'], '--seconds must be a whole number from 1 to 86400, not "0"'],
    [
      ['watch', '1', '--seconds', '1.5'],
      '--seconds must be a whole number from 1 to 86400, not "1.5"',
    ],
    [['watch', '1', '--rounds', '1'], "unknown option '--rounds'"],
    [['report'], 'herd report requires a results file'],
    [['report', 'a', 'b'], 'unexpected argument "b"'],
    [['--seconds', '0', 'watch', '1'], '--seconds must be a whole number from 1 to 86400, not "0"'],
    [['report', '/none/x.jsonl', '--out', '/none'], 'cannot read /none/x.jsonl: ENOENT'],
  ] as const) {
    t.equal(await outcomeFor(...argv), message)
  }
  t.equal(parseFlags(['herd', 'watch', '7', '--seconds', '3']).action, 'run')
  t.match(parseFlags(['herd', 'report', '--help']), { text: /^Usage: preforkd herd report FILE/ })
})
