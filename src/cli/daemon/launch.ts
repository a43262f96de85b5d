/** `preforkd --daemon`: runs the same command in a new session, and waits until it is ready. */

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'
import pTimeout from 'p-timeout'
import {
  logicalCwdVariable,
  symlinkedWorkingDirectory,
  workingDirectory,
} from '../../common/directory.js'
import { exitCodes, firstLineOfError, UsageError } from '../../common/errors.js'
import { eofTimeoutMs } from '../../parent/kids/output-pipe.js'
import { close, openPipe } from '../../system/descriptors.js'
import { resolvePreforkdCommand } from '../../system/processes/preforkd-command.js'
import { onSpawnError, signalProcess, startProcess } from '../../system/processes/start-process.js'
import { hidePreloads } from '../parent-preloads.js'
import type { Invocation } from '../run-server.js'
import { readCommandRecord, writeCommandRecord } from '../state/command-record.js'
import { closeUnnamedFdsOnExec } from '../system/inherited-fds.js'
import { type DaemonReport, daemonVariable, parseLine } from './reports.js'

/** The daemon has no terminal, so these are forwarded until it is ready. */
const stopSignals = ['SIGINT', 'SIGTERM', 'SIGQUIT'] as const

const printError = (message: string) => void process.stderr.write(`preforkd: ${message}\n`)

/**
 * Resolves to the exit code. `argv` must not contain the flag.
 * @throws PreforkdError
 */
export async function launchDaemon({ argv, env, cwd }: Invocation): Promise<number> {
  if (process.pid === 1) {
    throw new UsageError('--daemon cannot be process 1, whose exit stops the container: omit it')
  }
  closeUnnamedFdsOnExec(argv, env)
  const { readFd, writeFd } = openPipe()
  const { nodePath, scriptPath } = resolvePreforkdCommand()
  // This user may be unable to enter the directory that it is in, so inherit that if possible.
  const daemonCwd = cwd === workingDirectory() ? symlinkedWorkingDirectory() : cwd
  const start = hidePreloads({ args: [scriptPath, ...argv], env }, cwd)
  const daemon = startProcess(nodePath, [...process.execArgv, ...start.args], {
    cwd: daemonCwd,
    env: { ...start.env, [daemonVariable]: '1', [logicalCwdVariable]: daemonCwd },
    detached: true,
    stdio: ['ignore', writeFd, writeFd],
  })
  close(writeFd)
  let wasInterrupted = false
  for (const signal of stopSignals) {
    process.on(signal, () => {
      wasInterrupted = true
      signalProcess(daemon, signal)
    })
  }
  const lines = createInterface({ input: new Socket({ fd: readFd, writable: false }) })
  const printReport = createReportPrinter()
  let hasGivenUp = false
  let isAnyServerUp = false
  const started = new Promise<number>((resolve) => {
    lines.on('line', (line) => {
      const { output, report } = parseLine(line)
      if (output !== undefined) process.stderr.write(`${output}\n`)
      hasGivenUp = output?.startsWith('preforkd: no kid can start') === true
      const exitCode = report === undefined || wasInterrupted ? undefined : printReport(report)
      isAnyServerUp ||= report?.type === 'ready'
      if (exitCode === undefined) return
      if (isAnyServerUp || readCommandRecord(env, cwd) === undefined)
        writeCommandRecord(env, cwd, argv)
      resolve(exitCode)
    })
  })
  const exitCode = await Promise.race([started, waitForExit(daemon, once(lines, 'close'))])
  if (hasGivenUp && exitCode === exitCodes.kidsCannotStart)
    printError('the server has stopped; to keep trying in the background, add --retry-start')
  if (!wasInterrupted) return exitCode
  printError('the start was interrupted, and the server has stopped')
  return exitCodes.failed
}

/** Resolves to the exit code. A daemon that exits by itself has already printed why. */
function waitForExit(daemon: ChildProcess, outputClosed: Promise<unknown>): Promise<number> {
  return new Promise((resolve) => {
    onSpawnError(daemon, (error) => {
      printError(`cannot start the daemon: ${firstLineOfError(error)}`)
      resolve(exitCodes.failed)
    })
    daemon.once('exit', async (code, signal) => {
      // A process that the configuration file has spawned may keep the pipe open.
      await pTimeout(outputClosed, { milliseconds: eofTimeoutMs, fallback: () => {} })
      if (signal !== null) printError(`the server ended by ${signal} before it was ready`)
      resolve(code ?? exitCodes.failed)
    })
  })
}

/** Returns a function that prints a report, and returns the exit code if the wait is over. */
function createReportPrinter(): (report: DaemonReport) => number | undefined {
  let isList = false
  let readyExitCode: number = exitCodes.stopped
  const prefix = (name: string) => (name === '' ? '' : `${name}: `)
  const retryNote = 'retries continue in the background: see preforkd logs, or run preforkd stop'
  return (report) => {
    switch (report.type) {
      case 'listStarting':
        isList = true
        return undefined
      case 'slowStart':
        printError(`${prefix(report.name)}${report.reason}`)
        return undefined
      case 'ready':
        process.stdout.write(`${prefix(report.name)}${report.summary}\n`)
        if (report.notice) printError(`${prefix(report.name)}${report.notice.text}`)
        if (report.notice?.isFailure) readyExitCode = exitCodes.kidsCannotStart
        return isList ? undefined : readyExitCode
      case 'retrying':
        printError(`${prefix(report.name)}${report.reason}`)
        if (isList) return undefined
        printError(retryNote)
        return exitCodes.kidsCannotStart
      case 'stopped':
        printError(`${prefix(report.name)}the server was stopped before it was up`)
        readyExitCode = exitCodes.failed
        return isList ? undefined : readyExitCode
      case 'listStarted':
        for (const { name, isRetried } of report.failures) {
          printError(`${name} is not up${isRetried ? `; ${retryNote} ${name}` : ''}`)
        }
        return report.failures[0]?.exitCode ?? readyExitCode
    }
  }
}
