/** The tests that need more than POSIX, which `npm run test:posix` skips. */

const needs: Readonly<Record<string, readonly RegExp[]>> = {
  'the length of a queue': [
    /^in a graceful overload clients wait without costing the parent anything/,
    /^with shedAfter clients wait that long/,
    /^after shedAfter a request that waits in its kid/,
    /^a new client and one that is kept are served in turns/,
    /^with several slots a kid takes a batch of connections/,
    /^a blocking handler: the next connection is accepted without a word/,
  ],
  'the time when data has come (TCP_INFO)': [
    /^a request that (waits|has waited) behind one that blocks/,
  ],
  'news of a client that has ended its side (POLLRDHUP)': [
    /: who has reset or given up while it waited is skipped/,
  ],
  'handles of processes (pidfd)': [/^a kid that (makes its parent trace it|dies while another)/],
}

/** The reason to skip a test; false if it should run. */
export function whyNotHere(title: string): string | false {
  if (process.env.PREFORKD_POSIX_ONLY !== '1') return false
  const found = Object.entries(needs).find(([, tests]) => tests.some((test) => test.test(title)))
  return found === undefined ? false : `needs ${found[0]}`
}
