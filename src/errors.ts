/** The error classes, one for each party at fault. Thrown when a promise to the caller cannot be kept. */

import { knowInEveryCopy } from './every-copy.js'

/** The exit codes of the command, by party at fault. */
export const exitCodes = {
  stopped: 0,
  failed: 1,
  usage: 2,
  kidsCannotStart: 3,
  cannotListen: 4,
  /** From a kid: another kid would fail in the same way, so stop the server. (s6 uses the same number for this.) */
  doNotRestart: 125,
} as const

/** Base of all errors that preforkd throws on purpose: one plain sentence and an exit code. */
export abstract class PreforkdError extends Error {
  abstract readonly exitCode: number

  override get name(): string {
    return this.constructor.name
  }
}

/** The caller's fault: an option, a flag or the configuration file asks for something impossible. */
export class UsageError extends PreforkdError {
  readonly exitCode = exitCodes.usage
}

/** Throws UsageError with this sentence if something is wrong. */
export function refuseIf(isWrong: boolean, sentence: string): void {
  if (isWrong) throw new UsageError(sentence)
}

/** The fault of the address: preforkd cannot listen there. It is taken, does not exist on this machine, or needs more rights. */
export class ListenError extends PreforkdError {
  readonly exitCode = exitCodes.cannotListen
}

/** The handler's fault, or that of the program given as `kid`: no kid comes up. */
export class KidError extends PreforkdError {
  readonly exitCode = exitCodes.kidsCannotStart
}

/** A kid's wish: by exit code 125 it has asked to stop the server. */
export class KidStopError extends PreforkdError {
  readonly exitCode = exitCodes.failed
}

/** What the user can do if the system lacks something, by errno. */
const remedies: Readonly<Record<string, string>> = {
  EMFILE: 'too many open files; raise the limit with ulimit -n, or LimitNOFILE= in systemd',
  ENFILE: 'too many open files on this machine; raise fs.file-max',
  ENOSPC: 'the disk is full',
}

/** The system's fault: it refused a call that a healthy system grants. `code` is the name of the errno, such as EMFILE. */
export class SystemError extends PreforkdError {
  readonly exitCode = exitCodes.failed
  readonly code: string

  constructor(call: string, code: string, detail: string | undefined = remedies[code]) {
    super(`${call} failed with ${code}${detail === undefined ? '' : ` (${detail})`}`)
    this.code = code
  }
}

/** The fault of preforkd: its own books contradict each other. Please report it. */
export class InternalError extends PreforkdError {
  readonly exitCode = exitCodes.failed

  constructor(message: string) {
    super(`defect in preforkd: ${message}`)
  }
}

knowInEveryCopy({
  ...{ PreforkdError, UsageError, ListenError, KidError, KidStopError },
  ...{ SystemError, InternalError },
})

/**
 * What a sentence says of its cause. The other lines of a message show code, or which file needed another. Without them each
 * line of the log is a sentence.
 */
export function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return text.split('\n', 1)[0] as string
}

/** What is said of an error that a file of the user has thrown. */
export function firstLine(error: unknown): string {
  return error instanceof Error ? `${error.name}: ${reasonOf(error)}` : reasonOf(error)
}
