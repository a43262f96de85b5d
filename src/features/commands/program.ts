/**
 * Runs a program for each connection, like inetd and tcpserver. The socket is the program's stdin
 * and stdout.
 */

import type { ChildProcess } from 'node:child_process'
import { reasonOf } from '../../errors.js'
import type { Serve } from '../../kid/kernel/contract.js'
import type { Serving } from '../../kid/life/feature.js'
import { close, setNonBlocking } from '../../system/descriptors.js'
import {
  findLauncher,
  launchArguments,
  launchEnvironment,
  wordsOf,
} from '../../system/processes/launcher.js'
import { startProcess, whenNotStarted } from '../../system/processes/start-process.js'
import { nameClient } from '../../system/sockets/client-name.js'
import { connectionEnds } from '../../system/sockets/connection-ends.js'
import { commonEnvironment, connectionEnvironment } from './program-environment.js'

/** Time between SIGTERM and SIGKILL when a connection is dropped. */
const killAfter = 500

/** Exit codes by which the launcher, the shell and env(1) report a failed exec. */
const cannotStart: Readonly<Record<number, string>> = {
  126: 'it is not executable',
  127: 'the command was not found',
}

/** A command line for the shell, or a program and its arguments. */
export type ProgramCommand = string | readonly string[]

/** A running program, including the rest of its process group. */
interface Running {
  readonly ended: Promise<void>
  kill(): void
}

/**
 * Prepares to serve each connection with a program.
 * @throws SystemError if the launcher that starts the programs is missing
 */
export function prepareProgram(command: ProgramCommand): Serving {
  findLauncher()
  const running = new Set<Running>()
  // Kill the programs however the kid exits. Only SIGKILL skips this handler, and then Linux sends
  // them the parent death signal.
  process.once('exit', () => {
    for (const program of running) program.kill()
  })
  return {
    serve: serveBy(command, running),
    // After a quick stop the kid exits as soon as this settles, so wait until every program has
    // exited or been killed.
    hooks: { teardown: () => Promise.all([...running].map((program) => program.ended)) },
  }
}

function serveBy(command: ProgramCommand, running: Set<Running>): Serve {
  const env = commonEnvironment(process.env)
  const shown = JSON.stringify(typeof command === 'string' ? command : command.join(' '))
  return (fd, kid) => {
    let child: ChildProcess | undefined
    let client = 'a client'
    let killing: NodeJS.Timeout | undefined
    const kill = () => signalGroup(child?.pid, 'SIGKILL')
    const failed = (why: string) => {
      kid.log.error(`the program ${shown} cannot be started for ${client}: ${why}`)
    }
    const say = (code: number | null, signal: NodeJS.Signals | null) => {
      const how = signal === null ? `exit status ${code}` : signal
      if (killing !== undefined) {
        const level = kid.signal.aborted ? 'info' : 'warn'
        kid.log[level](`the program for ${client} was ended with its connection: ${how}`)
        return
      }
      const why = cannotStart[code ?? 0]
      if (why !== undefined) {
        failed(`${how}, which means that ${why}`)
        return
      }
      // A client that disconnects early kills its program with SIGPIPE. That is normal, and clients
      // must not be able to flood the log.
      const level = code === 0 || signal === 'SIGPIPE' ? 'debug' : 'warn'
      kid.log[level](`the program for ${client} ended: ${how}`)
    }
    /** Spawns the program synchronously. Settles when it has exited. */
    const run = async () => {
      const ends = connectionEnds(fd)
      if (ends === 'gone') return
      client = nameClient(ends)
      // Programs expect blocking I/O. O_NONBLOCK is shared by all copies of the descriptor.
      setNonBlocking(fd, false)
      const launch = { descriptors: 3, umask: undefined, chdir: undefined, reads: [] }
      const words = launchArguments({ ...launch, identity: undefined }, ...wordsOf(command))
      const started = startProcess(findLauncher(), words, {
        env: launchEnvironment({ ...env, ...connectionEnvironment(ends) }),
        stdio: [fd, fd, 2],
        // A new session, so that the whole process group can be signalled.
        detached: true,
      })
      child = started
      await new Promise<void>((resolve, reject) => {
        whenNotStarted(started, reject)
        started.once('exit', (code, signal) => {
          // Kill the rest of the group now, before its id can be reused.
          if (killing !== undefined) kill()
          say(code, signal)
          resolve()
        })
      })
    }

    return {
      start(events) {
        const ended = run().catch((error) => failed(reasonOf(error)))
        // Only the program holds the socket from here on, so the connection closes when the program
        // exits.
        close(fd)
        const program = { ended, kill }
        running.add(program)
        void ended.then(() => {
          clearTimeout(killing)
          running.delete(program)
          events.complete()
          events.closed()
        })
      },
      get client() {
        return client
      },
      /** Sends SIGTERM, then SIGKILL after a grace period. */
      destroy() {
        if (killing !== undefined) return
        killing = setTimeout(kill, killAfter)
        signalGroup(child?.pid, 'SIGTERM')
      },
    }
  }
}

function signalGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, signal)
  } catch (error) {
    // ESRCH: the whole group has exited. EPERM: the remaining processes run as another user.
    if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}
