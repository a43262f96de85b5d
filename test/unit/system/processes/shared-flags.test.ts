/** A spawn changes neither the flags of shared descriptors nor the child's privileges. */

import { readFileSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { isNonBlocking, setNonBlocking } from '../../../../src/system/descriptors.js'
import { alwaysForks, spawnKeepingFlags } from '../../../../src/system/processes/shared-flags.js'
import { startProcess } from '../../../../src/system/processes/start-process.js'
import { replaceProperties } from '../../../support/harness/replace.js'
import { failsWith, fakeCalls } from '../fakes.js'
import { openTestPipe } from '../sockets.js'

function pretendLibuv(t: Test, uv: string): void {
  replaceProperties(t, process, { versions: { ...process.versions, uv } })
}

function openNonBlockingFd(t: Test): number {
  const { readFd } = openTestPipe(t)
  setNonBlocking(readFd, true)
  return readFd
}

const privilegesIn = (status: string) => status.match(/^(Uid|Gid|Groups|Cap\w+|NoNewPrivs):.*/gm)
const readOwnPrivileges = () => privilegesIn(readFileSync('/proc/thread-self/status', 'utf8'))

test('alwaysForks: is true only on Linux, up to libuv 1.52.1', async (t) => {
  for (const [platform, version, expected] of [
    ['linux', '1.9.5', true],
    ['linux', '1.46.0', true],
    ['linux', '1.52.1', true],
    ['linux', '1.52.2-dev', false],
    ['linux', '1.53.0', false],
    ['linux', '1.100.0', false],
    ['linux', '2.0.0', false],
    ['linux', '', false],
    ['darwin', '1.46.0', false],
  ] as const) {
    t.equal(alwaysForks(platform, version), expected, `${platform} ${version}`)
  }
})

test('spawnKeepingFlags: adds the own group only if libuv could change a passed descriptor', async (t) => {
  const stdio = [0, 1, 2, openNonBlockingFd(t)]
  for (const [version, request, expected] of [
    ['1.53.0', { stdio }, { gid: process.getgid?.() }],
    ['1.52.1', { stdio }, {}],
    ['1.53.0', { stdio, uid: 0 }, {}],
    ['1.53.0', { stdio, gid: 7 }, {}],
    ['1.53.0', { stdio: [5, 5, 2, 'ipc'] }, {}],
    ['1.53.0', { stdio: 'ignore' }, {}],
  ] as const) {
    pretendLibuv(t, version)
    const extraOptions = spawnKeepingFlags(request, (options) => options)
    t.strictSame(extraOptions, expected, `${version} ${JSON.stringify(request)}`)
  }
})

test("startProcess: with a later libuv, root's child keeps its groups and capabilities", {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async (t) => {
  pretendLibuv(t, '1.53.0')
  const groups = process.getgroups?.() ?? []
  process.setgroups?.([11, 22])
  t.teardown(() => process.setgroups?.(groups))
  const before = readOwnPrivileges()
  const fd = openNonBlockingFd(t)
  const child = startProcess('cat', ['/proc/self/status'], { stdio: ['ignore', 'pipe', 2, fd] })
  t.strictSame(privilegesIn(await text(child.stdout as Readable)), before)
  t.ok(isNonBlocking(fd))
  const fail = () => {
    throw new Error('no spawn')
  }
  t.throws(() => spawnKeepingFlags({ stdio: [0, 1, 2, fd] }, fail), /no spawn/)
  t.strictSame(readOwnPrivileges(), before, 'this process has its capabilities back')
})

for (const [host, limitHost] of [
  ['capset is refused', (t: Test) => fakeCalls(t, { setGroupCapability: failsWith('EPERM') })],
  [
    'the effective group differs',
    (t: Test) => replaceProperties(t, process, { getegid: () => -2 }),
  ],
] as const) {
  test(`spawnKeepingFlags: restores the flags afterwards if ${host}`, async (t) => {
    pretendLibuv(t, '1.53.0')
    limitHost(t)
    const fd = openNonBlockingFd(t)
    spawnKeepingFlags({ stdio: [0, 1, 2, fd] }, (extraOptions) => {
      t.strictSame(extraOptions, {})
      setNonBlocking(fd, false)
    })
    t.ok(isNonBlocking(fd))
  })

  test(`spawnKeepingFlags: also restores a descriptor that it did not pass if ${host}`, async (t) => {
    pretendLibuv(t, '1.53.0')
    limitHost(t)
    const [passed, bystander] = [openNonBlockingFd(t), openNonBlockingFd(t)]
    const stdio = Array.from({ length: bystander }, () => passed)
    spawnKeepingFlags({ stdio }, () => setNonBlocking(bystander, false))
    t.ok(isNonBlocking(bystander))
  })
}
