/**
 * What a starting daemon reports to the `--daemon` command. The daemon's stdout and stderr are one
 * pipe to that command, which the servers of a list inherit. Reports travel in it between ordinary
 * output, so they arrive after the error messages that explain them.
 */

import { fstatSync, writeSync } from 'node:fs'
import type { InstanceCountNotice } from '../../parent/server/multiple-instances.js'

export { daemonVariable } from '../../system/processes/process-info.js'

export type DaemonReport =
  /** A server is up. `summary` says where it listens and logs. */
  | {
      readonly type: 'ready'
      readonly name: string
      readonly summary: string
      readonly notice?: InstanceCountNotice | undefined
    }
  | { readonly type: 'slowStart'; readonly name: string; readonly reason: string }
  /** The first start has failed, and the server will try again. */
  | { readonly type: 'retrying'; readonly name: string; readonly reason: string }
  /** Somebody has stopped a server before it was up. */
  | { readonly type: 'stopped'; readonly name: string }
  /** A supervisor is about to start its servers, so the first of them to be up is not the last. */
  | { readonly type: 'listStarting' }
  | { readonly type: 'listStarted'; readonly failures: readonly ServerFailure[] }

/** A server of a list that is not up. */
export interface ServerFailure {
  readonly name: string
  readonly exitCode: number
  readonly isRetried: boolean
}

const reportPrefix = '\0preforkd '
const stdoutFd = 1

/** False once the output goes to a log, as it does from the start after an upgrade. */
export function isLaunchingCommandWaiting(): boolean {
  return fstatSync(stdoutFd, { bigint: true }).isFIFO()
}

export function sendReport(report: DaemonReport): void {
  if (!isLaunchingCommandWaiting()) return
  try {
    writeSync(stdoutFd, `${reportPrefix}${JSON.stringify(report)}\n`)
  } catch {
    // EPIPE: the command was killed, or its terminal has closed. The daemon keeps running.
  }
}

/** Splits a line from the pipe into ordinary output and a report. Either may be missing. */
export function parseLine(line: string): { output?: string; report?: DaemonReport } {
  const index = line.indexOf(reportPrefix)
  if (index === -1) return { output: line }
  try {
    const report: DaemonReport = JSON.parse(line.slice(index + reportPrefix.length))
    return index === 0 ? { report } : { output: line.slice(0, index), report }
  } catch {
    return { output: line }
  }
}
