/** The probes of optional kernel facilities, and the fallbacks on a host that has none of them. */

import { type Test, test } from 'tap'
import { Alarm } from '../../../src/system/alarm.js'
import type { Binding } from '../../../src/system/binding.js'
import { close, openMemoryFile } from '../../../src/system/descriptors.js'
import {
  hasFacility,
  hasSignalHandler,
  isHiddenInProc,
  type KernelFacility,
} from '../../../src/system/facilities.js'
import { handlesSignal } from '../../../src/system/processes/inspector-signal.js'
import { closeKidFiles, openKidFiles } from '../../../src/system/processes/kid-files.js'
import { ProcessHandle } from '../../../src/system/processes/process-handle.js'
import { readConnectionEndpoints } from '../../../src/system/sockets/connection-ends.js'
import { hasPendingHandshakes, refuseNewClients } from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/open-listener.js'
import { listOpenFds } from '../../support/harness/processes.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { errnoError, failsWith, fakeCalls, fakeFiles, returnsTcpInfo } from './fakes.js'
import { acceptConnection, anyPath, anyPort, openTestListener } from './sockets.js'

/** A process probes each facility only once, so each case loads its own copy of the module. */
const modules = new URL('../../../.tap/src/system/', import.meta.url).href
let copies = 0

/** Probes return 0 as their descriptor, which is as valid as any other. */
const workingCalls = {
  socket: () => 0,
  pidfdOpen: () => 0,
  timerOpen: () => 0,
  memoryFile: () => 0,
  readOption: returnsTcpInfo({}),
  setOption: failsWith('EINVAL'),
  refuseNew: () => 0,
  getPeerCredentials: () => [0, -1, -1],
  pidfdSignal: () => 0,
  seal: () => 0,
  probeSeccomp: failsWith('EFAULT'),
} satisfies Partial<Binding>

const workingFiles = {
  '/proc/self/status': 'Name:\tnode\nSigCgt:\t0000000000004602\n',
  '/proc/self/schedstat': '5000 0 1\n',
  '/proc/meminfo': 'MemTotal: 1 kB\n',
}

const brokenFiles = {
  '/proc/self/status': errnoError('ENOENT'),
  '/proc/self/schedstat': errnoError('ENOENT'),
  '/proc/meminfo': errnoError('ENOENT'),
}

const brokenCalls = Object.fromEntries(
  Object.keys(workingCalls).map((name) => [name, failsWith('ENOSYS')]),
)

interface Host {
  readonly calls?: Partial<Binding>
  readonly files?: Record<string, string | Error>
}

/** Returns a function that probes in one new copy of the module, on a working host with changes. */
async function loadProbe(t: Test, facility: KernelFacility) {
  const { binding } = await import(`${modules}binding.js`)
  const copy = await import(`${modules}facilities.js?${copies++}`)
  return ({ calls, files }: Host): boolean => {
    let openFds = 0
    const hostCalls: Record<string, unknown> = { ...workingCalls, ...calls, close: () => openFds-- }
    for (const name of ['socket', 'pidfdOpen', 'timerOpen', 'memoryFile']) {
      const open = hostCalls[name] as (argument: number) => number
      hostCalls[name] = (argument: number) => {
        const fd = open(argument)
        if (fd >= 0) openFds++
        return fd
      }
    }
    const restores = [
      replaceProperties(t, binding, hostCalls),
      fakeFiles(t, { ...workingFiles, ...files }),
    ]
    const result = copy.hasFacility(facility)
    for (const restore of restores) restore()
    if (openFds !== 0) t.fail(`the probe of ${facility} leaves ${openFds} descriptors open`)
    return result
  }
}

const brokenHost: Host = { calls: { ...brokenCalls, socket: (family) => (family === 6 ? -1 : 0) } }
const hostWithNothing: Host = { ...brokenHost, files: brokenFiles }

const facilitiesOfCalls = ['tcpInfo', 'socketFilter', 'ipv6', 'pidfd', 'timerfd', 'memfd'] as const
const facilitiesOfFiles = ['signalMasks', 'schedstat', 'meminfo'] as const

test('hasFacility: caches the first result of a probe', async (t) => {
  for (const facility of [...facilitiesOfCalls, ...facilitiesOfFiles, 'seccomp'] as const) {
    const [works, lacks] = [await loadProbe(t, facility), await loadProbe(t, facility)]
    t.strictSame([works({}), works(hostWithNothing)], [true, true], facility)
    t.strictSame([lacks(hostWithNothing), lacks({})], [false, false], `no ${facility}`)
  }
})

test('hasFacility: a probe that fails with EMFILE returns true, and is not cached', async (t) => {
  const open = failsWith('EMFILE')
  const shortHost = {
    calls: { socket: open, pidfdOpen: open, timerOpen: open, memoryFile: open },
    files: Object.fromEntries(
      Object.keys(workingFiles).map((path) => [path, errnoError('EMFILE')]),
    ),
  }
  for (const facility of [...facilitiesOfCalls, ...facilitiesOfFiles]) {
    const probe = await loadProbe(t, facility)
    t.strictSame([probe(shortHost), probe(hostWithNothing)], [true, false], facility)
  }
})

test('hasFacility: is false if a system call succeeds but does not really work', async (t) => {
  const zeros = returnsTcpInfo({ minRttUs: 0 })
  const only = (family: number) => (asked: number) => (asked === family ? 0 : -1)
  const cases: [KernelFacility, string, Host, boolean][] = [
    ['tcpInfo', 'zeros', { calls: { readOption: zeros } }, false],
    ['tcpInfo', '4 bytes', { calls: { readOption: returnsTcpInfo({ size: 4 }) } }, false],
    ['tcpInfo', 'zeros, IPv4 only', { calls: { readOption: zeros, socket: only(4) } }, false],
    ['tcpInfo', 'zeros, IPv6 only', { calls: { readOption: zeros, socket: only(6) } }, false],
    ['tcpInfo', 'TCP is denied', { calls: { readOption: zeros, socket: only(1) } }, true],
    ['socketFilter', 'any filter passes', { calls: { setOption: () => 0 } }, false],
    ['peerCredentials', 'no peer', {}, true],
    ['peerCredentials', 'an error', { calls: { getPeerCredentials: failsWith('ENOTCONN') } }, true],
    [
      'peerCredentials',
      'ours',
      { calls: { getPeerCredentials: () => [process.pid, 0, 0] } },
      false,
    ],
    ['pidfd', 'no signals', { calls: { pidfdSignal: failsWith('ENOSYS') } }, false],
    ['memfd', 'no seals', { calls: { seal: failsWith('EINVAL') } }, false],
    ['signalMasks', 'no list', { files: { '/proc/self/status': 'Name:\tnode\n' } }, false],
    ['signalMasks', 'all', { files: { '/proc/self/status': `SigCgt:\t${'f'.repeat(16)}` } }, false],
    ['schedstat', 'zeros', { files: { '/proc/self/schedstat': '0 0 0\n' } }, false],
  ]
  for (const [facility, what, host, expected] of cases) {
    t.equal((await loadProbe(t, facility))(host), expected, `${facility}: ${what}`)
  }
})

test('hasSignalHandler: signal N is bit N - 1 of SigCgt', async (t) => {
  const status = 'SigIgn:\tffffffffffffffff\nSigCgt:\t0800000000000002\n'
  const signals = Array.from({ length: 64 }, (_, i) => i + 1)
  t.strictSame(
    signals.filter((signal) => hasSignalHandler(status, signal)),
    [2, 60],
  )
  t.equal(hasSignalHandler('', 2), undefined)
})

test('isHiddenInProc: is true only for a process that exists but has no readable /proc entry', async (t) => {
  fakeFiles(t, {
    '/proc/1/stat': '1 (shown) S',
    '/proc/2/stat': errnoError('ENOENT'),
    '/proc/3/stat': errnoError('ENOENT'),
    '/proc/4/stat': errnoError('EMFILE'),
  })
  // The session is 0 if its leader is outside of this pid namespace.
  fakeCalls(t, { sessionOf: (pid) => (pid === 3 ? failsWith('ESRCH')() : 0) })
  t.strictSame([1, 2, 3, 4].map(isHiddenInProc), [false, true, false, false])
})

test('limited host: preforkd falls back when optional kernel features are missing', async (t) => {
  // From here on this process avoids the facilities, although their calls would work.
  const restores = [
    fakeCalls(t, {
      ...brokenHost.calls,
      getPeerCredentials: () => [process.pid, 0, 0],
      close: () => 0,
    }),
    fakeFiles(t, brokenFiles),
  ]
  const facilities = [...facilitiesOfCalls, ...facilitiesOfFiles, 'peerCredentials'] as const
  const found = facilities.filter(hasFacility)
  for (const restore of restores) restore()
  t.strictSame(found, [])

  t.test('without tcpInfo and socketFilter, a listener uses neither', async (t) => {
    const listener = await openTestListener(t)
    fakeCalls(t, { halfOpen: () => 1 })
    t.strictSame(
      [listener.depthKnown, refuseNewClients(listener), hasPendingHandshakes(listener)],
      [false, false, false],
    )
  })

  t.test('without ipv6, :: means all IPv4 addresses, and ::1 fails', async (t) => {
    t.match((await openTestListener(t, { ...anyPort, host: '::' })).address, { host: '0.0.0.0' })
    await t.rejects(openListener({ ...anyPort, host: '::1' }, 8), /does not support IPv6/)
  })

  t.test('without peerCredentials, a Unix client has none', async (t) => {
    const { fd } = await acceptConnection(t, anyPath(t))
    t.hasStrict(readConnectionEndpoints(fd), { credentials: undefined })
    close(fd)
  })

  t.test('without pidfd and signalMasks, a process has no handle and no inspector', async (t) => {
    t.equal(
      ProcessHandle.open(process.pid, () => {}),
      undefined,
    )
    fakeFiles(t, { '/proc/1/status': `SigCgt:\t${'f'.repeat(16)}\n` })
    t.equal(handlesSignal(1, 60), false)
  })

  t.test("without memfd, kids start from their script's own file", async (t) => {
    t.equal(openMemoryFile(), undefined)
    const files = openKidFiles()
    t.match(
      listOpenFds().find((line) => line.startsWith(`${files[0]} `)),
      /dist\/kid\.cjs$/,
    )
    closeKidFiles(files)
  })

  t.test('without timerfd, an Alarm keeps one timeout for its last deadline', async (t) => {
    const timeouts = new Set<{ callback: () => void; delayMs: number }>()
    const restores = [
      replaceProperties(t, performance, { now: () => 1_000 }),
      replaceProperties(t, globalThis, {
        setTimeout(callback: () => void, delayMs: number) {
          const timeout = { callback, delayMs }
          timeouts.add(timeout)
          return timeout
        },
        clearTimeout: (timeout: never) => timeouts.delete(timeout),
      }),
    ]
    let calls = 0
    const alarm = new Alarm(() => calls++)
    const delaysAfter = (change: () => void) => {
      change()
      return [...timeouts.values()].map(({ delayMs }) => delayMs)
    }
    const deadlines = [1_020.5, 0, Number.POSITIVE_INFINITY, 1_005]
    const delays = deadlines.map((deadline) => delaysAfter(() => alarm.set(deadline)))
    for (const { callback } of timeouts.values()) callback()
    timeouts.clear()
    delays.push(delaysAfter(() => alarm.set(1_005)))
    delays.push(delaysAfter(() => alarm.close()))
    for (const restore of restores) restore()
    t.strictSame(delays, [[21], [1], [], [5], [5], []])
    t.equal(calls, 1)
  })
})
