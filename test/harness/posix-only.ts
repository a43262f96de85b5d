/** The tests that need more than POSIX, which `npm run suite -- posix` and macOS skip. */

const testsByRequirement: Readonly<Record<string, readonly RegExp[]>> = {
  'the length of a queue': [
    /^graceful overload: clients wait at no cost to the parent/,
    /^shedAfter: clients wait that long/,
    /^shedAfter: a request that waits in its kid/,
    /^a new client and one that is kept are served in turns/,
    /^blocking: with several slots, a kid accepts a batch/,
    /^standing order, a blocking handler: the next connection is accepted without a new order/,
  ],
  'the time when data has come (TCP_INFO)': [
    /^a request that (waits|has waited) behind one that blocks/,
    /^skipGone on: a TCP client that has reset is skipped/,
  ],
  'news of a client that has ended its side (POLLRDHUP)': [
    /^skipGone: HTTP clients that reset or gave up in the backlog are skipped/,
  ],
  'the credentials of a peer (SO_PEERCRED)': [/^inetd-style program: the UCSPI variables/],
  'handles of processes (pidfd)': [/^a kid that (makes its parent trace it|dies while another)/],
}

/** The reason to skip a test; false if it should run. */
export function posixSkipReason(title: string): string | false {
  if (process.platform === 'linux' && process.env.PREFORKD_POSIX_ONLY !== '1') return false
  const requirementEntry = Object.entries(testsByRequirement).find(([, tests]) =>
    tests.some((test) => test.test(title)),
  )
  return requirementEntry === undefined ? false : `needs ${requirementEntry[0]}`
}
