/** The faults that the soak test injects at random, one at a time. Most are from groups A and F. */

import { lookAt } from '../harness/processes.js'
import type { Bed } from './bed.js'
import type { Server } from './server.js'

type Fault = (server: Server, bed: Bed) => unknown

/**
 * Signals a process only if it is still a live child of the parent, because its pid may have been
 * reused.
 */
function toOurs(server: Server, pid: number | undefined, name: NodeJS.Signals): void {
  const found = pid === undefined ? undefined : lookAt(pid)
  if (found?.parent !== server.pid || found.state === 'Z') return
  try {
    process.kill(pid as number, name)
  } catch {
    // ESRCH: it has just exited.
  }
}

const toKid =
  (name: NodeJS.Signals): Fault =>
  (server, { random }) => {
    const { kids } = server
    toOurs(server, kids[Math.floor(random() * kids.length)], name)
  }

const toParent =
  (...names: NodeJS.Signals[]): Fault =>
  (server) => {
    for (const name of names) server.signal(name)
  }

/** Sends SIGSTOP to these kids, and SIGCONT after a random time of at most `maxMs`. */
function stop(server: Server, bed: Bed, pids: readonly number[], most: number): void {
  for (const pid of pids) toOurs(server, pid, 'SIGSTOP')
  const go = () => pids.forEach((pid) => void toOurs(server, pid, 'SIGCONT'))
  setTimeout(go, bed.between(50, most))
  bed.finally(go)
}

/** Signals the parent after a delay, if it is still running. */
function later(server: Server, name: NodeJS.Signals, milliseconds: number): void {
  setTimeout(() => server.runs && server.signal(name), milliseconds)
}

/** A fault made of clients whose command kills their kid or occupies its slot. */
const ask =
  (what: string, count = 1): Fault =>
  (server) => {
    for (let i = 0; i < count; i++) server.client(what)
  }

export const chaos: Readonly<Record<string, Fault>> = {
  'kid killed': toKid('SIGKILL'),
  'kid segfaults': toKid('SIGSEGV'),
  'kid told to leave': toKid('SIGTERM'),
  'kid told to quit': toKid('SIGQUIT'),
  'kid stopped': (server, bed) => stop(server, bed, server.kids.slice(0, 1), 5_000),
  'all kids stopped': (server, bed) => stop(server, bed, server.kids, 5_000),
  'half of the kids killed': (server) =>
    server.kids.forEach((pid, i) => {
      if (i % 2 === 0) toOurs(server, pid, 'SIGKILL')
    }),
  'parent stopped': (server, bed) => {
    server.signal('SIGSTOP')
    later(server, 'SIGCONT', bed.between(50, 1_200))
  },
  reload: toParent('SIGHUP'),
  'three reloads at once': toParent('SIGHUP', 'SIGHUP', 'SIGHUP'),
  // Send both, so that the pool size ends up unchanged.
  'one kid more, one less': toParent('SIGTTIN', 'SIGTTOU'),
  'parked and brought back': (server, bed) => {
    server.signal('SIGWINCH')
    later(server, 'SIGHUP', bed.between(50, 400))
  },
  'log opened anew': toParent('SIGUSR1'),
  'clients that go at once': async (server, bed) => {
    for (let i = 0; i < 30; i++) {
      const client = server.client('', { silent: bed.random() < 0.5 })
      void client.connected.then(() => client.drop(bed.random() < 0.5))
    }
  },
  overload: ask('hold 100', 150),
  'handler exits': ask('exit 1'),
  'handler aborts': ask('abort'),
  'handler throws': ask('throw'),
  'handler never returns to its loop': ask('spin'),
  'handler never settles': ask('never'),
}
