/** What a server complains of, apart from what its machine causes. */

/** The tests may run as root, and beside programs that leave them no core for seconds. */
const fromMachine = [
  /^kids run as root, like their parent/,
  /^overload (begins|is over)/,
  /^goes on after \d/,
]

/** Those lines of a log that are warnings or worse, unless they are due to the machine or `expected`. */
export function complaints<Line extends { readonly level: number; readonly msg: string }>(
  log: readonly Line[],
  expected: readonly RegExp[] = [],
): Line[] {
  const lawful = [...fromMachine, ...expected]
  return log.filter(({ level, msg }) => level >= 40 && !lawful.some((each) => each.test(msg)))
}
