/**
 * Runs a program for each connection, like inetd and tcpserver. The socket is the program's stdin
 * and stdout.
 */

import { firstLineOfError } from '../../../../common/errors.js'
import type { KidService } from '../../../../kid/lifecycle/feature.js'
import {
  type ConnectionOutcome,
  reportConnectionOutcome,
} from '../../../../kid/runtime/connection-outcomes.js'
import type { Serve } from '../../../../kid/runtime/contract.js'
import { cancelBlockingClose, close } from '../../../../system/descriptors.js'
import { findLauncher, splitCommand } from '../../../../system/processes/launcher.js'
import { ProgramSpawner } from '../../../../system/processes/program-spawner.js'
import {
  describeClient,
  printableSocketPath,
  unmapIPv4,
} from '../../../../system/sockets/client-name.js'
import {
  type ConnectionEndpoints,
  readConnectionEndpoints,
} from '../../../../system/sockets/connection-ends.js'
import { closeSharedSocket, waitUntilReleased } from './shared-socket.js'

/** Time between SIGTERM and SIGKILL when a connection is dropped. */
const killGraceMs = 500

/** Exit codes by which the launcher, the shell and env(1) report a failed exec. */
const execFailureReasons: Readonly<Record<number, string>> = {
  126: 'it is not executable',
  127: 'the command was not found',
}

/** A command line for the shell, or a program and its arguments. */
type ProgramCommand = string | readonly string[]

/** A running program, including the rest of its process group. */
interface RunningProgram {
  readonly exited: Promise<void>
  killGroup(): void
}

/**
 * Prepares to serve each connection with a program.
 * @throws SystemError if the launcher is missing
 */
export function prepareProgram(command: ProgramCommand): KidService {
  findLauncher()
  const runningPrograms = new Set<RunningProgram>()
  // Kill the programs however the kid exits. Only SIGKILL skips this handler, and then Linux sends
  // them the parent death signal.
  process.once('exit', () => {
    for (const program of runningPrograms) program.killGroup()
  })
  return {
    serve: createProgramConnectionServer(command, runningPrograms),
    // After a quick stop the kid exits as soon as this settles, so wait until every program has
    // exited or been killed.
    hooks: { teardown: () => Promise.all([...runningPrograms].map((program) => program.exited)) },
  }
}

function createProgramConnectionServer(
  command: ProgramCommand,
  runningPrograms: Set<RunningProgram>,
): Serve {
  const spawner = new ProgramSpawner(...splitCommand(command), commonEnvironment(process.env))
  const commandText = JSON.stringify(typeof command === 'string' ? command : command.join(' '))
  return (fd, kid) => {
    let pid: number | undefined
    let client = 'a client'
    let killTimer: NodeJS.Timeout | undefined
    let connectionOutcome: ConnectionOutcome = 'abandoned'
    const killGroup = () => signalGroup(pid, 'SIGKILL')
    const logStartFailure = (reason: string) => {
      kid.log.error(
        { event: 'preforkd.program.spawn_failed' },
        `the program ${commandText} cannot be started for ${client}: ${reason}`,
      )
    }
    const logExit = (code: number | null, signal: NodeJS.Signals | null) => {
      const outcome = code === null ? (signal ?? 'an unknown signal') : `exit status ${code}`
      if (killTimer !== undefined) {
        const level = kid.signal.aborted ? 'info' : 'warn'
        kid.log[level](
          { event: 'preforkd.program.killed' },
          `the program for ${client} was ended with its connection: ${outcome}`,
        )
        return
      }
      const reason = execFailureReasons[code ?? 0]
      if (reason !== undefined) {
        logStartFailure(`${outcome}, which means that ${reason}`)
        return
      }
      // A client that disconnects early kills its program with SIGPIPE. That is normal, and clients
      // must not be able to flood the log.
      const level = code === 0 || signal === 'SIGPIPE' ? 'debug' : 'warn'
      kid.log[level](
        { event: 'preforkd.program.exited' },
        `the program for ${client} ended: ${outcome}`,
      )
    }
    /** Spawns the program synchronously. Settles when it has exited. */
    const runProgram = async () => {
      const endpoints = readConnectionEndpoints(fd)
      if (endpoints === 'gone') return
      client = describeClient(endpoints)
      await new Promise<void>((resolve, reject) => {
        pid = spawner.spawn(fd, connectionEnvironment(endpoints), {
          onError: reject,
          onExit({ code, signal }) {
            // Kill the rest of the group now, before its id can be reused.
            if (killTimer !== undefined) killGroup()
            logExit(code, signal)
            if (killTimer === undefined) connectionOutcome = classifyExit(code, signal)
            resolve()
          },
        })
      })
    }
    const closeSocket = async (exited: Promise<void>): Promise<void> => {
      const programPid = pid
      if (programPid !== undefined) await waitUntilReleased(fd, programPid, exited)
      // The program may have set SO_LINGER, and the last close() is the kid's.
      cancelBlockingClose(fd)
      if (programPid === undefined || killTimer !== undefined) close(fd)
      else await closeSharedSocket(fd, programPid, kid)
    }

    return {
      start(events) {
        const endPromise = runProgram().catch((error) => {
          connectionOutcome = 'failed'
          logStartFailure(firstLineOfError(error))
        })
        const program = { exited: endPromise, killGroup }
        runningPrograms.add(program)
        const socketClosed = closeSocket(endPromise)
        void endPromise.then(async () => {
          clearTimeout(killTimer)
          runningPrograms.delete(program)
          reportConnectionOutcome(connectionOutcome)
          events.complete()
          // The id of the group may be reused while the connection lingers.
          pid = undefined
          await socketClosed
          events.closed()
        })
      },
      get client() {
        return client
      },
      /** Sends SIGTERM, then SIGKILL after a grace period. */
      destroy() {
        if (killTimer !== undefined) return
        killTimer = setTimeout(killGroup, killGraceMs)
        signalGroup(pid, 'SIGTERM')
      },
    }
  }
}

/** Many programs exit with other codes because of their client, so those prove nothing. */
function classifyExit(code: number | null, signal: NodeJS.Signals | null): ConnectionOutcome {
  if (code === 0) return 'good'
  if (signal === 'SIGPIPE') return 'abandoned'
  return code !== null && code in execFailureReasons ? 'failed' : 'neutral'
}

function signalGroup(pid: number | undefined, signal: NodeJS.Signals): void {
  if (pid === undefined) return
  try {
    process.kill(-pid, signal)
  } catch (error) {
    // ESRCH: the whole group has exited. EPERM: the remaining processes run as another user.
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'ESRCH' && code !== 'EPERM') throw error
  }
}

/*
 * The UCSPI environment variables that describe a connection to a program. Used by `program.ts`.
 */

/**
 * Variables that a program must not inherit: stale connection details, and those that the parent
 * sets for the kid.
 */
const withheldVariablePattern = /^(PREFORKD_|LISTEN_(FD|PID)|PROTO$|(TCP6?|UNIX)(LOCAL|REMOTE))/

/** The kid's own environment without those variables, shared by all its programs. */
export function commonEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(env).filter(([name]) => !withheldVariablePattern.test(name)),
  )
}

/**
 * For TCP, the variables of tcpserver and s6 (UCSPI-TCP); for Unix sockets, those of ucspi-unix.
 */
export function connectionEnvironment(ends: ConnectionEndpoints): Record<string, string> {
  const { local, remote, credentials } = ends
  if (local.family !== 'unix') {
    return {
      PROTO: 'TCP',
      TCPLOCALIP: unmapIPv4(local.host),
      TCPLOCALPORT: String(local.port),
      TCPREMOTEIP: unmapIPv4(remote.host),
      TCPREMOTEPORT: String(remote.port),
    }
  }
  const env: Record<string, string> = {
    PROTO: 'UNIX',
    UNIXLOCALPATH: printableSocketPath(local.path),
  }
  // Few clients bind their own end to a path.
  if (remote.path !== '') env.UNIXREMOTEPATH = printableSocketPath(remote.path)
  if (credentials !== undefined) {
    const { pid, uid, gid } = credentials
    if (pid !== 0) env.UNIXREMOTEPID = String(pid)
    env.UNIXREMOTEEUID = String(uid)
    env.UNIXREMOTEEGID = String(gid)
  }
  return env
}
