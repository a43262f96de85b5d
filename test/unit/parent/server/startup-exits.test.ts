/** Tests how a failed start or reload is explained from the output of its kids. */

import { test } from 'tap'
import { NoRestartError } from '../../../../src/common/errors.js'
import { parseOptions } from '../../../../src/options/parse.js'
import type { Options } from '../../../../src/options/registry.js'
import type { OutputSummary } from '../../../../src/parent/kids/kid-output.js'
import { LastErrorFinder } from '../../../../src/parent/kids/last-error.js'
import {
  type DeadKid,
  describePendingStartupStep,
  StartupExitTracker,
} from '../../../../src/parent/server/startup-exits.js'

const options = parseOptions({ handler: 'h.js' })

/** The output summary of a kid that has written these lines to stderr. */
function stderrOutput(...lines: string[]): OutputSummary {
  const finder = new LastErrorFinder()
  for (const text of lines) finder.add({ stream: 'stderr', text }, 0)
  return { lastError: finder.error, recentLines: lines, withheldLines: [] }
}

/** The error message of a reload whose kid prints these lines and exits with code 127. */
function reloadErrorFor(...lines: string[]): string {
  return reloadErrorWith(options, lines)
}

function reloadErrorWith(options: Options, lines: string[]): string {
  const deaths = new StartupExitTracker()
  deaths.onKidUp()
  deaths.beginReload()
  const output = stderrOutput(...lines)
  deaths.recordExit(
    { kid: 7, pid: 70, exit: { code: 127, signal: null }, ending: 'startFailed', output },
    false,
  )
  return deaths.captureReloadFailure(7, 'generation 1 keeps serving', options)().message
}

test('reload error: gives the reason why the kid could not start in one sentence', async (t) => {
  t.equal(
    reloadErrorFor('noise', 'preforkd kid: handler /h.js does not exist'),
    'reload failed: handler /h.js does not exist; generation 1 keeps serving',
  )
  t.equal(
    reloadErrorFor(
      'node: error while loading shared libraries: libnode.so.115: cannot open shared object file: No such file or directory',
    ),
    'reload failed: libnode.so.115, which this Node.js needs, has been removed: stop the server and start it again; generation 1 keeps serving',
  )
  t.equal(
    reloadErrorFor(),
    'reload failed: kid 7 ended with exit code 127 before it was up, and said nothing; generation 1 keeps serving',
  )
})

test('reload error: does not use the output of a kid from an earlier reload', async (t) => {
  const deaths = new StartupExitTracker()
  const output = stderrOutput('preforkd kid: handler /a.js does not exist')
  deaths.recordExit(
    { kid: 7, pid: 70, exit: { code: 1, signal: null }, ending: 'startFailed', output },
    false,
  )
  deaths.beginReload()
  t.notMatch(deaths.captureReloadFailure(8, '', options)().message, '/a.js')
})

test('reload error: suggests --single for a lock error, unless that is already set', async (t) => {
  const hint = /if the app must run as a single instance, use --single \(--kids 1 --reload-step 0\)/
  const lines = [
    'preforkd kid: x',
    "cause: [Error: IO error: lock ./db/LOCK: try again] {code: 'A'}",
  ]
  t.match(reloadErrorFor(...lines), hint)
  t.match(reloadErrorFor('preforkd kid: SQLITE_BUSY: database is locked'), hint)
  t.match(reloadErrorFor("  code: 'LEVEL_LOCKED'"), hint)
  t.notMatch(reloadErrorFor('preforkd kid: the clock is blocked'), hint)
  const inPlace = parseOptions({ handler: 'h.js', reloadStep: 0 })
  t.notMatch(reloadErrorWith(inPlace, lines), hint)
})

test('reload error: names an address that the app opens, but that listen lacks', async (t) => {
  const listen = ['3000', 'unix:/run/a.sock']
  for (const [changes, address, isNamed] of [
    [{ listen }, '127.0.0.1:4000', true],
    [{ listen }, ':::13000', true],
    [{ listen }, '/run/b.sock', true],
    [{ listen }, ':::3000', false],
    [{ listen }, '/run/a.sock', false],
    [{ listen }, '@abstract', false],
    [{ listen }, '\\x00abstract', false],
    [{ listen, reloadStep: 0 }, ':::4000', false],
    [{ listen: 'program' }, ':::4000', false],
    [{ listen: 'off' }, ':::4000', false],
  ] as const) {
    const message = reloadErrorWith(parseOptions({ app: 'a.js', single: 'off', ...changes }), [
      `preforkd kid: a.js failed: Error: listen EADDRINUSE: address already in use ${address}, at a.js:1`,
    ])
    t.equal(
      /; (\S+) is not in listen/.exec(message)?.[1],
      isNamed ? address : undefined,
      `${address} with ${JSON.stringify(changes)}`,
    )
  }
})

test("start error: explains EADDRINUSE if the handler listens on its own server's port", async (t) => {
  const error = 'Error: listen EADDRINUSE: address already in use :::8100'
  const deaths = new StartupExitTracker()
  deaths.recordExit(
    {
      kid: 1,
      pid: 10,
      exit: { code: 1, signal: null },
      ending: 'startFailed',
      output: stderrOutput(error),
    },
    false,
  )
  const startErrorFor = (listen: number) =>
    deaths.createStartError(parseOptions({ handler: 'h.js', listen })).message
  t.match(startErrorFor(8100), /, and preforkd itself is using it: only export the app/)
  t.equal(startErrorFor(8101), `no kid can start: ${error}`)
})

/** A kid that has printed these lines and exited with code 1. */
function deadKid(kid: number, lines: string[], changes: Partial<DeadKid> = {}): DeadKid {
  return {
    kid,
    pid: kid,
    exit: { code: 1, signal: null },
    ending: 'startFailed',
    output: stderrOutput(...lines),
    ...changes,
  }
}

test('start error: quotes the exit, the timeout or the output, whichever is most informative', async (t) => {
  const killed = { exit: { code: null, signal: 'SIGKILL' } } as const
  const notSpawned = { exit: { code: null, signal: null, spawnError: new Error('no fds') } }
  const chatty = { output: { lastError: undefined, recentLines: ['hello'], withheldLines: [] } }
  const timeout = `kid 1 did not start within readyTimeout (${options.readyTimeout} ms); its setup may never finish`
  const cases: [DeadKid, hasTimedOut: boolean, reason: string][] = [
    [deadKid(1, [], notSpawned), false, 'kid 1 could not be spawned: no fds'],
    [
      deadKid(1, [], chatty),
      false,
      'kid 1 ended with exit code 1 before it was up, and printed no error',
    ],
    [
      deadKid(1, ['hm'], killed),
      false,
      'kid 1 ended by SIGKILL before it was up; it last printed: hm',
    ],
    [deadKid(1, ['preforkd kid: why'], killed), true, 'why'],
    [deadKid(1, ['hm']), true, timeout],
    [deadKid(1, ['Error: a']), true, `${timeout}; its last error: Error: a`],
  ]
  for (const [dead, hasTimedOut, reason] of cases) {
    const deaths = new StartupExitTracker()
    if (hasTimedOut) deaths.onReadyTimeout(1)
    deaths.recordExit(dead, false)
    t.equal(deaths.createStartError(options).message, `no kid can start: ${reason}`)
    t.equal(deaths.captureReloadFailure(1, 'x', options)().message, `reload failed: ${reason}; x`)
    t.equal(deaths.wasNotSpawned, dead.exit === notSpawned.exit)
  }
})

test('start error: its cause has the unlogged output, and autoRestart off makes it a NoRestartError', async (t) => {
  const deaths = new StartupExitTracker()
  const withheldLines = ['preforkd kid: why', 'at f']
  const output = { ...stderrOutput('banner', ...withheldLines), withheldLines }
  deaths.recordExit(deadKid(1, [], { output }), false)
  t.has(deaths.createStartError(options), { name: 'KidError', cause: 'banner\nat f' })
  t.equal(deaths.createStartError(options, true).cause, 'at f')
  const once = parseOptions({ handler: 'h.js', kids: 1, autoRestart: 'off' })
  t.ok(deaths.createStartError(once) instanceof NoRestartError)
  t.notOk(deaths.createStartError(options) instanceof NoRestartError)
  t.equal(deaths.endStartAttempt(options)().cause, 'at f')
})

test('StartupExitTracker: holds back exits until a kid is up, and a new start attempt clears them', async (t) => {
  const deaths = new StartupExitTracker()
  const [first, second, third] = [deadKid(1, ['one']), deadKid(2, ['two']), deadKid(3, ['three'])]
  deaths.onReadyTimeout(1)
  deaths.blameWorker(1)
  t.strictSame(deaths.recordExit(first, false), [])
  deaths.endStartAttempt(options)
  deaths.recordExit(second, false)
  t.equal(deaths.createStartError(options).message, 'no kid can start: two')
  t.strictSame(
    [deaths.onKidUp(), deaths.onKidUp(), deaths.recordExit(third, true)],
    [[second], [], [third]],
  )
  t.equal(deaths.captureReloadFailure(2, 'x', options)().message, 'reload failed: two; x')
})

test("StartupExitTracker: a cluster worker's output explains a failed start only if it caused the failure", async (t) => {
  for (const [blamed, reason] of [
    [undefined, 'primary'],
    [2, 'worker'],
  ] as const) {
    const deaths = new StartupExitTracker()
    deaths.blameWorker(blamed)
    deaths.recordExit(deadKid(2, ['worker'], { isWorker: true }), false)
    deaths.recordExit(deadKid(1, ['primary']), false)
    deaths.recordExit(deadKid(3, ['late worker'], { isWorker: true }), false)
    t.equal(deaths.createStartError(options).message, `no kid can start: ${reason}`)
    t.equal(deaths.captureReloadFailure(1, 'x', options)().message, `reload failed: ${reason}; x`)
    deaths.beginReload()
    t.match(deaths.captureReloadFailure(1, 'x', options)().message, /said nothing/)
  }
})

test('slow start: the error names what the app has not done yet, such as calling listen()', async (t) => {
  const app = parseOptions({ app: '/a.js' })
  const withoutClients = parseOptions({ app: '/a.js', listen: 'off' })
  for (const [base, waitReady, hasListened, step] of [
    [app, 'off', true, 'has not called listen()'],
    [app, 'on', undefined, "has not called listen() and process.send('ready')"],
    [app, 'on', true, "has not called process.send('ready')"],
    [withoutClients, 'on', false, "has not called process.send('ready')"],
    [withoutClients, 'off', false, 'has not finished loading'],
  ] as const) {
    t.equal(describePendingStartupStep({ ...base, waitReady }, hasListened), step)
  }
  const deaths = new StartupExitTracker()
  deaths.onReadyTimeout(1)
  t.match(
    deaths.createStartError(app).message,
    /\/a.js has not called listen\(\), .* listen: 'off'$/,
  )
  t.match(deaths.createStartError(withoutClients).message, /or is still busy$/)
})
