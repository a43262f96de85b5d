/** The error classes, one for each cause of failure, and the exit codes that go with them. */

import { enableCrossCopyInstanceof } from './cross-copy-instanceof.js'

/** The CLI's exit codes, by cause. */
export const exitCodes = {
  stopped: 0,
  failed: 1,
  usage: 2,
  kidsCannotStart: 3,
  cannotListen: 4,
  /**
   * A kid's exit code: any other kid would fail in the same way, so stop the server. s6 uses the
   * same number. A server exits with it if a kid has failed and `autoRestart` is off.
   */
  doNotRestart: 125,
} as const

/**
 * The base class of all errors that preforkd throws on purpose. Each has a one-sentence message and
 * an exit code.
 */
export abstract class PreforkdError extends Error {
  abstract readonly exitCode: number

  override get name(): string {
    return this.constructor.name
  }
}

/** An option, a flag or the configuration file is invalid. */
export class UsageError extends PreforkdError {
  readonly exitCode = exitCodes.usage
}

/** Throws a UsageError with `message` if the condition holds. */
export function throwUsageErrorIf(condition: boolean, message: string): void {
  if (condition) throw new UsageError(message)
}

/**
 * preforkd cannot listen on an address: it is in use, does not exist on this machine, or needs more
 * privileges.
 */
export class ListenError extends PreforkdError {
  readonly exitCode = exitCodes.cannotListen
  /** The system's error code, such as EADDRINUSE, if there is one. */
  readonly code?: string | undefined = (this.cause as { code?: string } | undefined)?.code
}

/** No kid comes up, because the handler or the `kid` program fails. */
export class KidError extends PreforkdError {
  readonly exitCode = exitCodes.kidsCannotStart
}

/** A kid asked to stop the server by exiting with code 125. */
export class KidStopError extends PreforkdError {
  readonly exitCode = exitCodes.failed
}

/** A kid has failed and `autoRestart` is off, so no supervisor should restart the server either. */
export class NoRestartError extends PreforkdError {
  readonly exitCode = exitCodes.doNotRestart
}

/** Advice for the user when the system runs out of a resource, by errno. */
const hintsByErrno: Readonly<Record<string, string>> = {
  E2BIG:
    'the arguments and environment variables exceed 128 KiB for one, or getconf ARG_MAX for all',
  EMFILE: 'too many open files; raise the limit with ulimit -n, or LimitNOFILE= in systemd',
  ENFILE: 'too many open files on this machine; raise fs.file-max',
  ENOSPC: 'the disk is full',
}

/**
 * A system call failed that succeeds on a healthy system. `code` is the errno name, such as EMFILE.
 */
export class SystemError extends PreforkdError {
  readonly exitCode = exitCodes.failed
  readonly code: string

  constructor(call: string, code: string, detail: string | undefined = hintsByErrno[code]) {
    super(`${call} failed with ${code}${detail === undefined ? '' : ` (${detail})`}`)
    this.code = code
  }
}

/** A bug in preforkd: its internal state is inconsistent. Please report it. */
export class InternalError extends PreforkdError {
  readonly exitCode = exitCodes.failed

  constructor(message: string) {
    super(`defect in preforkd: ${message}`)
  }
}

enableCrossCopyInstanceof({
  PreforkdError,
  UsageError,
  ListenError,
  KidError,
  KidStopError,
  NoRestartError,
  SystemError,
  InternalError,
})

/**
 * The first line of an error's message. Later lines hold source code or a require stack, and would
 * break the rule of one sentence per log line.
 */
export function firstLineOfError(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return text.split('\n', 1)[0] as string
}

/** Formats an error that the user's code has thrown as `Name: first line`. */
export function summarizeError(error: unknown): string {
  return error instanceof Error
    ? `${error.name}: ${firstLineOfError(error)}`
    : firstLineOfError(error)
}
