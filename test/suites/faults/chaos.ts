/** The faults that the soak test injects at random, one at a time. Most are from groups A and F. */

import { readProcStat } from '../../support/harness/processes.js'
import type { Server } from './server.js'
import type { TestBed } from './test-bed.js'

type Fault = (server: Server, testBed: TestBed) => unknown

/**
 * Signals a process only if it is still a live child of the parent, because its pid may have been
 * reused.
 */
function signalIfOurKid(server: Server, pid: number | undefined, name: NodeJS.Signals): void {
  const procStat = pid === undefined ? undefined : readProcStat(pid)
  if (procStat?.parent !== server.pid || procStat.state === 'Z') return
  try {
    process.kill(pid as number, name)
  } catch {
    // ESRCH: it has just exited.
  }
}

const signalRandomKid =
  (name: NodeJS.Signals): Fault =>
  (server, { random }) => {
    const { kids } = server
    signalIfOurKid(server, kids[Math.floor(random() * kids.length)], name)
  }

const signalParent =
  (...names: NodeJS.Signals[]): Fault =>
  (server) => {
    for (const name of names) server.signal(name)
  }

/** Sends SIGSTOP to these kids, and SIGCONT after a random time of at most `maxMs`. */
function pauseKids(server: Server, testBed: TestBed, pids: readonly number[], maxMs: number): void {
  for (const pid of pids) signalIfOurKid(server, pid, 'SIGSTOP')
  const resumeKids = () => pids.forEach((pid) => void signalIfOurKid(server, pid, 'SIGCONT'))
  setTimeout(resumeKids, testBed.randomInt(50, maxMs))
  testBed.finally(resumeKids)
}

/** Signals the parent after a delay, if it is still running. */
function signalLater(server: Server, name: NodeJS.Signals, delayMs: number): void {
  setTimeout(() => server.isRunning && server.signal(name), delayMs)
}

/** A fault made of clients whose command kills their kid or occupies its slot. */
const sendCommand =
  (command: string, count = 1): Fault =>
  (server) => {
    for (let i = 0; i < count; i++) server.client(command)
  }

export const chaosFaults: Readonly<Record<string, Fault>> = {
  'kid killed': signalRandomKid('SIGKILL'),
  'kid segfaults': signalRandomKid('SIGSEGV'),
  'kid told to leave': signalRandomKid('SIGTERM'),
  'kid told to quit': signalRandomKid('SIGQUIT'),
  'kid stopped': (server, testBed) => pauseKids(server, testBed, server.kids.slice(0, 1), 5_000),
  'all kids stopped': (server, testBed) => pauseKids(server, testBed, server.kids, 5_000),
  'half of the kids killed': (server) =>
    server.kids.forEach((pid, i) => {
      if (i % 2 === 0) signalIfOurKid(server, pid, 'SIGKILL')
    }),
  'parent stopped': (server, testBed) => {
    server.signal('SIGSTOP')
    signalLater(server, 'SIGCONT', testBed.randomInt(50, 1_200))
  },
  reload: signalParent('SIGHUP'),
  'three reloads at once': signalParent('SIGHUP', 'SIGHUP', 'SIGHUP'),
  // Send both, so that the pool size ends up unchanged.
  'one kid more, one less': signalParent('SIGTTIN', 'SIGTTOU'),
  'parked and brought back': (server, testBed) => {
    server.signal('SIGWINCH')
    signalLater(server, 'SIGHUP', testBed.randomInt(50, 400))
  },
  'log opened anew': signalParent('SIGUSR1'),
  'clients that go at once': async (server, testBed) => {
    for (let i = 0; i < 30; i++) {
      const client = server.client('', { silent: testBed.random() < 0.5 })
      void client.connected.then(() => client.drop(testBed.random() < 0.5))
    }
  },
  overload: sendCommand('hold 100', 150),
  'handler exits': sendCommand('exit 1'),
  'handler aborts': sendCommand('abort'),
  'handler throws': sendCommand('throw'),
  'handler never returns to its loop': sendCommand('spin'),
  'handler never settles': sendCommand('never'),
}
