/** What a service does on a signal, and how it tells those of its terminal from others. */

import fs from 'node:fs'
import tty from 'node:tty'
import { type Test, test } from 'tap'
import {
  handleSignals,
  startBufferingSignals,
  takeBufferedSignals,
} from '../../../../../src/features/operations/service/signals.js'
import { TerminalWatcher } from '../../../../../src/features/operations/service/terminal.js'
import type { ServerService } from '../../../../../src/parent/server/server-view.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { throwsErrno } from '../../../system/fakes.js'
import { nextTurn } from '../../../system/observe.js'
import { divertSignals } from './fake-process.js'
import { ServiceServer } from './service-server.js'

/** Gives this process a terminal on one descriptor. Opening it fails once `error` is set. */
function fakeTerminal(t: Test, terminalFd = 0) {
  const terminal = { error: '', openCount: 0 }
  const [fakeFd, { openSync, closeSync }] = [1_000_000, fs]
  replaceProperties(t, tty, { isatty: (fd: number) => fd === terminalFd })
  replaceProperties(t, fs, {
    openSync(...args: Parameters<typeof openSync>) {
      if (args[0] !== '/dev/tty') return openSync(...args)
      if (terminal.error !== '') throwsErrno(terminal.error)()
      terminal.openCount++
      return fakeFd
    },
    closeSync: (fd: number) => (fd === fakeFd ? terminal.openCount-- : closeSync(fd)),
  })
  return terminal
}

function setUp(t: Test) {
  const [clock, signals, server] = [new FakeClock(t), divertSignals(t), new ServiceServer()]
  const service = {
    stop: server.stop,
    reload: () => server.record('reload'),
    upgrade: () => server.record('upgrade'),
  } as unknown as ServerService
  const install = (stopsOnSigusr2 = false) => {
    const remove = handleSignals(server.server, service, stopsOnSigusr2)
    t.teardown(remove)
    return remove
  }
  /** Sends signals, and returns what the server was asked to do. */
  const send = (...names: string[]) => {
    for (const name of names) signals.emit(`SIG${name}`, `SIG${name}`)
    return server.takeCalls()
  }
  return { clock, signals, server, install, send }
}

test('handleSignals: each signal has its action, until the handlers are removed', async (t) => {
  const { signals, server, install, send } = setUp(t)
  const remove = install()
  for (const [signal, ...calls] of [
    ['HUP', 'reload'],
    ['USR1', 'reopenLog'],
    ['USR2', 'upgrade'],
    ['TTIN', 'resize 1'],
    ['TTOU', 'resize -1'],
    ['WINCH', 'park'],
    ['TERM', 'stop'],
    ['INT', 'interrupt', 'stop'],
    ['QUIT', 'quit'],
  ] as const) {
    t.strictSame(send(signal), calls, signal)
  }
  server.pending.add('upgrade')
  t.strictSame(send('USR2'), [], 'an upgrade is queued already')
  remove()
  t.equal(signals.eventNames().length, 9, 'a program that exits now is not killed by a signal')
  await nextTurn()
  t.strictSame(signals.eventNames(), [])
})

test('handleSignals: under nodemon, SIGUSR2 and nothing else acts like SIGTERM', async (t) => {
  const { install, send } = setUp(t)
  install(true)
  t.strictSame(send('USR2', 'USR1'), ['stop', 'reopenLog'])
})

test('handleSignals: a second SIGTERM forces a quick stop if it comes at least 1 s after the first', async (t) => {
  const { clock, server, install, send } = setUp(t)
  install()
  send('USR1')
  clock.advance(5_000)
  send('TERM')
  server.state = 'draining'
  clock.advance(999)
  t.strictSame(send('TERM'), [])
  clock.advance(1)
  t.strictSame(send('TERM'), ['quit'])
})

for (const state of ['stopDelay', 'draining'] as const) {
  test(`handleSignals: SIGINT stops gracefully, and another after 1 s of ${state} quits`, async (t) => {
    const { clock, server, install, send } = setUp(t)
    const logger = {
      info: (_: object, text: string) => server.record(text),
      isLevelEnabled: () => true,
    }
    Object.assign(server, { reporter: { logger, log: {} } })
    install()
    t.strictSame(send('INT'), ['interrupt', 'stop'])
    server.state = state
    clock.advance(999)
    t.strictSame(send('INT'), [])
    clock.advance(1)
    t.strictSame(send('INT'), ['still draining: press Ctrl-C again to stop at once', 'quit'])
  })
}

test('handleSignals: signals from before the server was up are replayed in order', async (t) => {
  const { signals, server, install, send } = setUp(t)
  startBufferingSignals()
  t.notMatch(signals.eventNames().join(), /TERM|INT|QUIT/, 'these keep their default action')
  send('USR1', 'TTIN')
  server.state = 'starting'
  install()
  t.strictSame(send('HUP'), ['reopenLog'], 'only SIGUSR1 has acted')
  server.state = 'running'
  server.emit('ready')
  t.strictSame(server.takeCalls(), [], 'the service manager is notified first')
  await nextTurn()
  t.strictSame(server.takeCalls(), ['resize 1', 'reload'])
  t.strictSame(takeBufferedSignals(), [])
})

test('handleSignals: at most 100 signals are buffered, and none outlives its service', async (t) => {
  const { server, install, send } = setUp(t)
  startBufferingSignals()
  send(...new Array(101).fill('HUP'))
  t.equal(takeBufferedSignals().length, 100)
  server.state = 'starting'
  const remove = install()
  send('TTIN')
  server.emit('startFailed')
  t.strictSame(send('HUP'), ['reload'], 'a reload may fix a failed start')
  remove()
  t.strictSame(takeBufferedSignals(), [])
})

for (const fd of [0, 2]) {
  test(`handleSignals: with a terminal on fd ${fd}, SIGWINCH is ignored and a hangup stops the server`, async (t) => {
    const { clock, install, send } = setUp(t)
    const terminal = fakeTerminal(t, fd)
    install()
    t.strictSame(send('WINCH', 'HUP'), ['reload'])
    terminal.error = 'ENXIO'
    clock.advance(1_000)
    t.strictSame(send(), ['stop'], 'the terminal closed just after the signal')
    t.strictSame(send('HUP'), ['stop'], 'or just before it')
  })
}

test('handleSignals: a closed terminal is ignored without SIGHUP, and polling ends with the service', async (t) => {
  const { clock, install, send } = setUp(t)
  const terminal = fakeTerminal(t)
  install()()
  t.equal(clock.timerCount, 0)
  await nextTurn()
  install()
  send('USR1')
  terminal.error = 'ENXIO'
  clock.advance(1_000)
  t.strictSame(send(), [])
})

test('TerminalWatcher: measures the time since its terminal closed', async (t) => {
  const clock = new FakeClock(t)
  const terminal = fakeTerminal(t, 1)
  const watcher = new TerminalWatcher(() => t.fail('no SIGHUP came just before'))
  t.equal(watcher.recordSighup(), undefined)
  terminal.error = 'EMFILE'
  t.equal(watcher.recordSighup(), undefined, 'a shortage of descriptors proves nothing')
  clock.advance(2_500)
  terminal.error = 'EIO'
  t.equal(watcher.recordSighup(), 0, 'it does not wait for the next poll')
  clock.advance(700)
  t.equal(watcher.recordSighup(), 700)
  t.strictSame([clock.timerCount, terminal.openCount], [0, 0])
})

test('TerminalWatcher: after nohup or setsid, SIGHUP never counts as a terminal hangup', async (t) => {
  const clock = new FakeClock(t)
  for (const [terminalFd, errorAtStart] of [
    [3, ''],
    [0, 'ENXIO'],
  ] as const) {
    const terminal = Object.assign(fakeTerminal(t, terminalFd), { error: errorAtStart })
    const watcher = new TerminalWatcher(() => t.fail('there is no terminal'))
    terminal.error = 'ENXIO'
    t.strictSame([clock.timerCount, watcher.recordSighup()], [0, undefined])
  }
})
