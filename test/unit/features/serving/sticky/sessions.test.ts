/** The files that kids share for sticky sessions, and how a kid makes itself reachable. */

import {
  chmodSync,
  existsSync,
  fstatSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { type Test, test } from 'tap'
import { stickySessions } from '../../../../../src/features/serving/sticky/in-parent.js'
import { maxClientInfoBytes } from '../../../../../src/features/serving/sticky/kid/client-info.js'
import {
  SessionOwnerTable,
  tableBytes,
  unixSeconds,
} from '../../../../../src/features/serving/sticky/owner-table.js'
import { SharedFiles } from '../../../../../src/features/serving/sticky/parent/shared-files.js'
import { relayDirectory } from '../../../../../src/features/serving/sticky/relay-paths.js'
import { RelaySockets } from '../../../../../src/features/serving/sticky/system/relay-sockets.js'
import { close } from '../../../../../src/system/descriptors.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { openPeer } from '../../socket-pair.js'
import { createKids, relaySettingsOf, type TestKid } from './test-kids.js'

const session = { protocol: 'Socket.IO', id: 'a' } as const
const mcpSession = { protocol: 'MCP', id: 'a' } as const

test('sticky sessions: only HTTP kids get the owner table, per generation with reloadStep 0 or all', async (t) => {
  const feature = stickySessions()
  const partFor = (options: object, numbers: object = {}) => {
    const spec = {
      options: { serves: { kind: 'app' }, sticky: 'auto', reloadStep: 1, ...options },
      identifiers: { number: 1, generation: 7, ...numbers },
    }
    return feature.createKidResource?.(spec as never, undefined as never, undefined as never)
  }
  const rows: [options: object, group: number | undefined][] = [
    [{}, 0],
    [{ serves: { kind: 'handler', protocol: 'http' } }, 0],
    [{ serves: { kind: 'handler', protocol: 'scgi' } }, undefined],
    [{ serves: { kind: 'command' } }, undefined],
    [{ sticky: 'off' }, undefined],
    [{ reloadStep: 0 }, 7],
    [{ reloadStep: 'all' }, 7],
  ]
  for (const [options, group] of rows)
    t.equal(relaySettingsOf(partFor(options))?.group, group, JSON.stringify(options))
  t.equal(partFor({}, { workerOf: 3 }), undefined)
  const fd = partFor({})?.fds?.sessionsFd as number
  t.equal(fstatSync(fd).size, tableBytes)
  void feature.close?.()
  t.throws(() => fstatSync(fd), { code: 'EBADF' })
  t.doesNotThrow(() => feature.close?.(), 'the table is closed only once')
})

test('relay sockets: TMPDIR is used only if it is absolute and short enough for a socket path', async (t) => {
  const longest = '/'.padEnd(40, 'x')
  const rows = { [longest]: [longest], [`${longest}x`]: [], relative: [], '/tmp': [] }
  for (const [TMPDIR, expected] of Object.entries(rows)) {
    const original = process.env.TMPDIR
    process.env.TMPDIR = TMPDIR
    const files = new SharedFiles()
    if (original === undefined) delete process.env.TMPDIR
    else process.env.TMPDIR = original
    t.strictSame(relaySettingsOf(files.createKidResource(1, 0)).tempDirs, [
      ...expected,
      '/tmp',
      '/dev/shm',
    ])
    files.close()
  }
})

test('sticky sessions: a new kid opens its relay socket at startup only if sessions exist already', async (t) => {
  const start = createKids(t)
  const [owner, early] = [start(1), start(2)]
  early.sessions.onLoaded()
  t.notOk(existsSync(owner.directory), 'nothing is created before the first session')
  t.equal(owner.sessions.claimSession(session), true)
  const later = [start(3), start(4), start(5, { group: 7 })]
  for (const { sessions } of later) sessions.onLoaded()
  t.equal(readdirSync(owner.directory).length, 3)
  t.strictSame([...owner.sessions.findPeerKids()].sort(), [3, 4])
  t.strictSame(early.sessions.findOwners([mcpSession, session]), [1])
  t.strictSame(later[2]?.sessions.findPeerKids(), [], 'groups do not see each other')
  t.equal(later[2]?.sessions.connect(1), 'gone')
  later[0]?.part?.onReaped?.()
  t.strictSame(owner.sessions.findPeerKids(), [4], 'the parent removes the socket of a dead kid')
})

test('sticky sessions: a kid that other kids cannot reach logs the reason once', async (t) => {
  const start = createKids(t)
  const noTable = { sessionsFd: undefined }
  const noDirectory = { relay: { token: 'a', group: 0, tempDirs: ['/dev/null'] } }
  const rows: [settings: object, warning: RegExp][] = [
    [noTable, /^sticky sessions do not work: the table of owners could not be created/],
    [noDirectory, /: cannot open a socket for the other kids \(set TMPDIR\).*\/dev\/null/],
  ]
  for (const [settings, warning] of rows) {
    const { sessions, seen } = start(1, { settings })
    t.strictSame([sessions.claimSession(session), sessions.claimSession(session)], [false, false])
    t.equal(seen.warnings.length, 1)
    t.match(seen.warnings[0], warning)
    t.strictSame(
      [sessions.findOwners([session]), sessions.findPeerKids(), seen.statuses],
      [[], [], []],
    )
    t.equal(sessions.connect(2), 'gone')
  }
  const [mcp, alone] = [noTable, { ...noTable, maxKids: 1 }].map((settings) => {
    const { sessions, seen } = start(1, { settings })
    sessions.claimSession(mcpSession)
    return seen.warnings.join()
  })
  t.match(mcp, /^sessions of MCP live in one kid/)
  t.equal(alone, '', 'a single kid needs no relay')
})

test('relay sockets: only a private directory is used, and its permissions are checked each time', async (t) => {
  const tempDirs = [1, 2, 3].map(() => shortTempDirectory(t))
  const [open, file, usable] = tempDirs.map((each) => relayDirectory(each, 'a')) as [
    string,
    string,
    string,
  ]
  mkdirSync(open)
  chmodSync(open, 0o750)
  writeFileSync(file, '', { mode: 0o600 })
  const table = new SessionOwnerTable(new ArrayBuffer(tableBytes))
  const sockets = new RelaySockets({ token: 'a', group: 0, tempDirs, isInUse: false }, table)
  const listen = (kid: number) => {
    const fd = sockets.listen(kid)
    t.teardown(() => close(fd))
  }
  listen(1)
  t.strictSame([table.tempDirIndex, statSync(usable).mode & 0o777], [2, 0o700])
  chmodSync(open, 0o700)
  listen(2)
  t.strictSame(sockets.listKids().sort(), [1, 2], 'later kids use the same directory')
  t.strictSame(
    [sockets.socketExists(1), sockets.socketExists(3), sockets.connect(3)],
    [true, false, 'gone'],
  )
  t.throws(() => sockets.listen(1), { code: 'EADDRINUSE' })

  chmodSync(usable, 0o701)
  t.strictSame(
    [sockets.socketExists(1), sockets.connect(1), sockets.listKids()],
    [false, 'gone', []],
  )
  sockets.unlinkSocket(1)
  chmodSync(usable, 0o700)
  sockets.unlinkSocket(2)
  t.strictSame(sockets.listKids(), [1])
  replaceProperties(t, process, { geteuid: () => statSync(usable).uid + 1 })
  t.notOk(sockets.socketExists(1), "another user's directory is not used")
})

test('relay sockets: a kid\'s socket is "missing" if the kid is registered and alive, else "gone"', async (t) => {
  const table = new SessionOwnerTable(new ArrayBuffer(tableBytes))
  const inGroup = (group: number) =>
    new RelaySockets({ token: 'a', group, tempDirs: [], isInUse: false }, table)
  const sockets = inGroup(0)
  for (const kid of [1, 2]) sockets.registerListener(kid, true)
  sockets.registerListener(2, false)
  const results = [
    sockets.connect(1),
    sockets.connect(2),
    sockets.connect(3),
    inGroup(1).connect(1),
  ]
  t.strictSame(results, ['missing', 'gone', 'gone', 'gone'])
  const later = Date.now() + 31_000
  const clock = t.capture(Date, 'now', () => later)
  t.equal(sockets.connect(1), 'gone', 'its pid may have been reused')
  clock.restore()
  // No system has such a pid.
  table.setOwner('a.0.1', 2 ** 30, unixSeconds())
  t.equal(sockets.connect(1), 'gone', 'it has crashed')
})

test('tunnel server: a deleted socket comes back within 2 s, until it is closed', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const { sessions, directory, seen } = createKids(t)(1)
  sessions.claimSession(session)
  const waiting = openTunnel(t, { sessions })
  waiting.write(clientInfo('web'))
  clock.advance(2_000)
  await pollUntil(() => seen.tunnels.length === 1)
  rmSync(directory, { recursive: true })
  clock.advance(2_000)
  t.equal(readdirSync(directory).length, 1)
  const timerCount = clock.timerCount
  sessions.tunnels?.close()
  t.equal(clock.timerCount, timerCount - 1)
  sessions.claimSession(mcpSession)
  clock.advance(2_000)
  t.strictSame(readdirSync(directory), [])
})

function openTunnel(t: Test, { sessions }: Pick<TestKid, 'sessions'>) {
  return openPeer(t, sessions.connect(1) as number)
}

function frame(json: string, length = json.length): Buffer {
  const header = Buffer.alloc(4)
  header.writeUInt32BE(length)
  return Buffer.concat([header, Buffer.from(json)])
}

function clientInfo(listener: string, length = 0): Buffer {
  return frame(JSON.stringify({ listener, properties: { remotePort: 7 } }).padEnd(length))
}

test('tunnel server: the first message may come in parts, up to its limit', async (t) => {
  const owner = createKids(t)(1)
  owner.sessions.claimSession(session)
  const tunnel = openTunnel(t, owner)
  const message = clientInfo('web', maxClientInfoBytes)
  for (const part of [message.subarray(0, 3), message.subarray(3, 9), message.subarray(9)]) {
    await runTurns()
    tunnel.write(part)
  }
  tunnel.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n')
  await pollUntil(() => tunnel.text.endsWith('<1>'))
  t.equal(tunnel.text.slice(0, 13), '\x06HTTP/1.1 200')
  t.strictSame(
    owner.seen.tunnels.map(({ remotePort }) => remotePort),
    [7],
  )
  owner.sessions.tunnels?.close()
  tunnel.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n')
  await pollUntil(() => tunnel.closed)
  t.equal(owner.seen.requests.length, 1, 'once closed, it also refuses requests in open tunnels')
})

test('tunnel server: closes a tunnel that is malformed, or that it cannot serve', async (t) => {
  const owner = createKids(t)(1)
  owner.sessions.claimSession(session)
  const rows: [name: string, bytes: Buffer, change?: () => unknown][] = [
    ['too long', frame('', maxClientInfoBytes + 1)],
    ['empty', frame('')],
    ['not JSON', frame('{')],
    ['no properties', frame('{"listener":"web"}')],
    ['no listener', frame('{"properties":{}}')],
    ['an unknown listener', clientInfo('other')],
    ['a listener without HTTP', clientInfo('tcp')],
    ['a kid that is not up', clientInfo('web'), () => Object.assign(owner.kid, { isUp: false })],
    [
      'a unit',
      clientInfo('web'),
      () => Object.assign(owner.kid, { isUp: true, isInClusterUnit: true }),
    ],
    [
      'closed meanwhile',
      clientInfo('web'),
      () => Object.assign(owner.kid, { isInClusterUnit: false }) && owner.sessions.tunnels?.close(),
    ],
  ]
  const truncated = openTunnel(t, owner).end(frame('{', 2))
  await pollUntil(() => truncated.closed)
  for (const [name, bytes, change] of rows) {
    const tunnel = openTunnel(t, owner)
    await runTurns()
    change?.()
    tunnel.write(bytes)
    await pollUntil(() => tunnel.closed || owner.seen.tunnels.length > 0)
    t.equal(owner.seen.tunnels.length, 0, name)
  }
})
