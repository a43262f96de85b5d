/** Finds the warnings in a server's log that the test machine does not explain. */

/** Tests may run as root, under sudo, on macOS, and next to programs that starve them of CPU. */
const machineWarnings = [
  /^kids run as root, like their parent/,
  /^kids run as another user, and do not get /,
  /^preforkd has not been tested on /,
  /^overload (begins|is over|goes on: (every slot|of \d+ busy slot))/,
  /^the parent was paused for \d/,
]

/** The log lines at level warn or above that are neither caused by the machine nor `expected`. */
export function unexpectedWarnings<Line extends { readonly level: number; readonly msg: string }>(
  log: readonly Line[],
  expectedPatterns: readonly RegExp[] = [],
): Line[] {
  const allowedPatterns = [...machineWarnings, ...expectedPatterns]
  return log.filter(
    ({ level, msg }) => level >= 40 && !allowedPatterns.some((each) => each.test(msg)),
  )
}
