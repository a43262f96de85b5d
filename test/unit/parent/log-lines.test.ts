/** Tests the log lines about kids, their output and the parent. */

import { test } from 'tap'
import type { KidEnding, KillReason } from '../../../src/core/events.js'
import { slowRequestLine } from '../../../src/features/monitoring/scoreboard/parent/slow-requests.js'
import type { KidExit } from '../../../src/parent/kids/kid-process.js'
import {
  blockedLogLine,
  describeExit,
  exitLogLine,
  type KidLogInfo,
  killLogLine,
  type LogLine,
  lostConnectionsLogLine,
  pauseLogLine,
  stopProgressLogLine,
} from '../../../src/parent/reporting/log-lines.js'

test('log line for a blocked kid: includes its request and its activity', async (t) => {
  const effect = { type: 'blocked', kid: 3, lasted: 30_004 } as const
  const kid = {
    pid: 7,
    ageMs: 90_000,
    wasUp: true,
    usedSlots: 1,
    label: 'GET /report',
    processSummary: 'asleep',
  }
  const text =
    'kid 3 is blocked: its event loop has not run for 30 s, at: GET /report; it was asleep'
  const fields = {
    event: 'kid.blocked',
    kid: 3,
    kidPid: 7,
    lasted: 30_004,
    held: 1,
    label: 'GET /report',
  }
  t.strictSame(blockedLogLine(effect, kid), ['warn', fields, text])
  t.match(blockedLogLine(effect, { ...kid, label: '', processSummary: '' })[2], /for 30 s$/)
})

test('log line for a slow request: includes its queue time only if that is noticeable', async (t) => {
  const request = { kid: 3, text: 'GET /a', durationMs: 2_000, hasEnded: false }
  const messageFor = (queuedMs: number) =>
    slowRequestLine({ ...request, queuedMs }, 0, undefined)[2]
  t.equal(messageFor(8), 'kid 3 has served GET /a for 2.0 s; it waits, the event loop is free')
  t.match(messageFor(60), 'for 2.0 s, after it had waited for 0.1 s; it waits')
  const [, , ended] = slowRequestLine({ ...request, queuedMs: 0, hasEnded: true }, 0, undefined)
  t.equal(ended, 'kid 3 has served GET /a for 2.0 s, and has answered it')
})

const format = ([level, , text]: LogLine): string => `${level}: ${text}`

test('log line for a kill: adds what the kid was doing, if that explains the kill', async (t) => {
  const kid = { pid: 7, ageMs: 9, wasUp: true, usedSlots: 1, label: '', processSummary: '' }
  const stuck = {
    label: 'GET /',
    processSummary: 'asleep',
    stackSummary: 'in f',
    missingStackReason: ' (no stack)',
  }
  const lineFor = (reason: KillReason, changes: Partial<KidLogInfo>, detail = 'why') =>
    killLogLine({ type: 'kill', kid: 3, reason, detail }, { ...kid, ...changes }, 'on')
  const cases: [LogLine, string][] = [
    [lineFor('hangs', {}), 'hangs: why'],
    [lineFor('hangs', stuck), 'hangs: why, at: GET /; it was asleep, in f (no stack)'],
    [lineFor('stop timeout', stuck), 'stop timeout: why, at: GET /; it was asleep, in f'],
    [lineFor('protocol', stuck), 'protocol: why, at: GET /'],
    [lineFor('protocol', stuck, 'in GET /'), 'protocol: in GET /'],
    [lineFor('ready timeout', { wasUp: false }), 'ready timeout: why'],
  ]
  for (const [line, text] of cases) t.equal(format(line), `warn: killed kid 3: ${text}`)
  t.equal(lineFor('stop timeout', { wasUp: false })[0], 'info', 'a starting kid loses nothing')
  t.has(lineFor('hangs', { stack: ['f'] })[1], { stack: ['f'] })
  for (const reason of ['connection timeout', 'hangs', 'memory limit', 'protocol'] as const) {
    const [, , text] = killLogLine({ type: 'kill', kid: 3, reason, detail: '' }, kid, 'off')
    t.equal(text.endsWith('killChildren'), reason !== 'protocol', `the hint after ${reason}`)
  }
})

test('log line for lost connections: counts the certain and the possible ones', async (t) => {
  const lineFor = (lost: number, idle: number, unanswered: number, label = '', stops = false) =>
    format(lostConnectionsLogLine({ type: 'lost', kid: 3, lost, idle, unanswered, label }, stops))
  t.equal(lineFor(1, 0, 0), 'error: kid 3 died: 1 connection lost')
  t.equal(lineFor(2, 0, 0, 'GET /', true), 'info: kid 3 died: 2 connections lost, at: GET /')
  t.equal(
    lineFor(0, 0, 2),
    'error: kid 3 died: possibly 2 connections lost, from an unanswered order',
  )
  t.equal(
    lineFor(3, 1, 2),
    'error: kid 3 died: 3 connections lost, 1 of them idle, and possibly 2 more, from an unanswered order',
  )
})

test('log line for lost connections: a clean exit in a drain warns only of active ones', async (t) => {
  const lost = { type: 'lost', kid: 3, lost: 1, idle: 0, unanswered: 0, label: 'GET /' } as const
  const text = 'kid 3 exited during its drain: 1 connection lost'
  t.equal(format(lostConnectionsLogLine(lost, false, 0)), `info: ${text}`)
  t.equal(format(lostConnectionsLogLine(lost, false, 1)), `warn: ${text}, at: GET /`)
})

test("log line for a kid's exit: states the cause, at a level that matches its severity", async (t) => {
  const unknown = { code: null, signal: null }
  const spawnError = new Error('no fds')
  const cases: [Partial<KidExit>, string, KidEnding?][] = [
    [{ code: 0 }, 'debug: kid 3 has gone: its process has exited', 'requested'],
    [
      { code: 0 },
      'info: kid 3 has exited with code 0, although preforkd had not asked it to',
      'finished',
    ],
    [{ code: 0 }, 'warn: kid 3 ended with exit code 0', 'startFailed'],
    [{ signal: 'SIGTERM', wasRequested: true }, 'debug: kid 3 has gone: its process has exited'],
    [{ code: 1 }, 'warn: kid 3 ended with exit code 1'],
    [{ signal: 'SIGSEGV' }, 'warn: kid 3 ended by SIGSEGV'],
    [
      { signal: 'SIGKILL', outOfMemory: true },
      'warn: kid 3 ended by SIGKILL from the kernel: memory ran out',
    ],
    [{ spawnError }, 'error: kid 3 could not be spawned: no fds'],
    [
      { unreaped: { tracerPid: 9 } },
      'error: kid 3 is dead, but 7 stays a zombie: process 9 is tracing it',
    ],
    [
      { unreaped: { tracerPid: undefined, isAlive: () => true } },
      'error: kid 3 was killed, but process 7 does not end; goes on without it',
    ],
  ]
  for (const [end, text, ending = 'crashed'] of cases) {
    t.equal(
      format(
        exitLogLine(
          { kid: 3, pid: 7, exit: { ...unknown, ...end }, ending },
          { autoRestart: 'on', listen: [] },
        ),
      ),
      text,
    )
  }
  t.match(
    exitLogLine(
      { kid: 3, pid: 7, exit: unknown, ending: 'crashed', label: 'GET /' },
      { autoRestart: 'on', listen: [] },
    )[2],
    /, at: GET \/$/,
  )
  t.equal(describeExit({ ...unknown, spawnError }), 'before it started: no fds')
  t.equal(describeExit({ ...unknown, unreaped: { tracerPid: 9 } }), 'with an unknown exit status')
})

test('log lines of the parent: explain what a stop waits for, and why the parent was paused', async (t) => {
  const oldest = [
    { kid: 1, age: 5_400, label: 'GET /' },
    { kid: 2, age: 900, label: '' },
  ]
  t.equal(stopProgressLogLine(1, [])[2], 'waits for 1 kid to finish')
  t.equal(
    stopProgressLogLine(2, oldest)[2],
    'waits for 2 kids to finish; the oldest connections: kid 1, 5 s: GET /; kid 2, 1 s',
  )
  t.match(
    pauseLogLine({ durationMs: 1_500, wasUsingCpu: true })[2],
    /1\.5 s: .* blocked its event loop$/,
  )
  t.match(
    pauseLogLine({ durationMs: 1_500, wasUsingCpu: false })[2],
    /1\.5 s: .* suspended or starved/,
  )
})
