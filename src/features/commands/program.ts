/** Runs a program for each connection, as inetd and tcpserver do. The socket is the program's input and output. */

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

/** When a connection must end, its program has this long, in milliseconds, from SIGTERM to SIGKILL. */
const killAfter = 500

/** The exit status of the launcher, the shell and env(1) if a program cannot be executed or does not exist. */
const cannotStart: Readonly<Record<number, string>> = {
  126: 'it is not executable',
  127: 'the command was not found',
}

/** A command line for the shell, or a program and its arguments. */
export type ProgramCommand = string | readonly string[]

/** A program that runs, and everything it has started in its group. */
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
  // Ends the programs however the kid ends. Only SIGKILL runs no exit handler; on Linux the kernel then signals the
  // programs.
  process.once('exit', () => {
    for (const program of running) program.kill()
  })
  return {
    serve: serveBy(command, running),
    // After a quick stop the kid exits as soon as this settles. So wait until every program has ended, if need be by
    // SIGKILL.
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
      // A client that leaves early ends its program with SIGPIPE. That is normal, and clients must not be able to fill the
      // log.
      const level = code === 0 || signal === 'SIGPIPE' ? 'debug' : 'warn'
      kid.log[level](`the program for ${client} ended: ${how}`)
    }
    /** Starts the program before it returns. Settles when that has ended. */
    const run = async () => {
      const ends = connectionEnds(fd)
      if (ends === 'gone') return
      client = nameClient(ends)
      // Programs expect reads and writes to block. The flag is shared by all copies of the descriptor.
      setNonBlocking(fd, false)
      const launch = { descriptors: 3, umask: undefined, chdir: undefined, reads: [] }
      const words = launchArguments({ ...launch, identity: undefined }, ...wordsOf(command))
      const started = startProcess(findLauncher(), words, {
        env: launchEnvironment({ ...env, ...connectionEnvironment(ends) }),
        stdio: [fd, fd, 2],
        // The program gets a session of its own, so that its whole group can be ended.
        detached: true,
      })
      child = started
      await new Promise<void>((resolve, reject) => {
        whenNotStarted(started, reject)
        started.once('exit', (code, signal) => {
          // The group may still have processes. End them now, before another group can get the same number.
          if (killing !== undefined) kill()
          say(code, signal)
          resolve()
        })
      })
    }

    return {
      start(events) {
        const ended = run().catch((error) => failed(reasonOf(error)))
        // From here on only the program has the descriptor. The connection ends when the program does.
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
      /** First by SIGTERM, then by SIGKILL. */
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
    // ESRCH: all have ended. EPERM: the rest now run as another user, so we may not signal them.
    if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}
