/** Converts the addon's negated errnos to names and errors. */

import { constants } from 'node:os'
import { SystemError } from '../common/errors.js'

// If two names share a number, such as EAGAIN and EWOULDBLOCK, keep the first, which is the common
// one.
const errnoNames = new Map<number, string>()
for (const [name, number] of Object.entries(constants.errno)) {
  if (!errnoNames.has(number)) errnoNames.set(number, name)
}

/**
 * The name of a negated errno, such as 'EAGAIN' for -11; 'errno 9999' if the system has no name for
 * it.
 */
export function errnoName(result: number): string {
  return errnoNames.get(-result) ?? `errno ${-result}`
}

/** The negated errno for a name, so that hot paths can compare numbers. */
export function negatedErrno(name: keyof typeof constants.errno): number {
  return -constants.errno[name]
}

/**
 * Returns the result, or throws if it is a negated errno.
 * @param call the operation, for the message: 'accept', 'opening a pipe'
 * @param detail appended in parentheses
 * @throws SystemError with the errno's name as its code
 */
export function throwIfErrno(result: number, call: string, detail?: string): number
export function throwIfErrno<T extends object>(result: T | number, call: string, detail?: string): T
export function throwIfErrno(result: unknown, call: string, detail?: string): unknown {
  if (typeof result === 'number' && result < 0) {
    throw new SystemError(call, errnoName(result), detail)
  }
  return result
}
