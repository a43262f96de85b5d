/**
 * The tests of the previous release that must fail, because they assert a wrong result. Any other
 * failure is a break, to be fixed in the product. Empty these lists after a release.
 */

export interface ExpectedFailure {
  readonly file: string
  /** Matches the text after "not ok": the test's title, " > ", and the assertion's. */
  readonly title: RegExp
  /** The wrong result that this release corrects. */
  readonly corrected: string
  /** The test may also pass. */
  readonly dependsOnTiming?: boolean
}

export const expectedFailures: readonly ExpectedFailure[] = [
  {
    file: 'test/cli/slow-starts.test.ts',
    title: /^slow start: after 10 s the server and --check say what they wait for, without advice/,
    corrected: "a queue worker was told to set listen: 'off' only after a minute",
  },
  {
    file: 'test/docs/tcp.test.ts',
    title: /^tcp.md: in an abrupt overload, a client that has written is reset > should be equiv/,
    corrected: 'the log of an overload did not name the clients that hold the slots',
    dependsOnTiming: true,
  },
  {
    file: 'test/drain/contract.test.ts',
    title: /^drain contract > waited \d+ ms in vain for the kid to exit/,
    corrected: 'a shrinking pool cut the job of a queue poller, which is two cells of the table',
  },
  {
    file: 'test/process/app.test.ts',
    title: /^app: is signaled once no client waits for a response, .* > the log warns of/,
    corrected: 'an app that ended its connections and exited was logged as dead, with losses',
  },
  {
    file: 'test/process/app.test.ts',
    title: /^app: is signaled in time for its listeners to finish .* > the log warns of/,
    corrected: 'a response that the SIGTERM listener had ended was logged as cut off',
  },
  {
    file: 'test/process/drain.test.ts',
    title: /^stop: teardown runs although a client waits .* > the log has no unexpected warning/,
    corrected: 'a stop reset a waiting client without a warning',
  },
  {
    file: 'test/process/limited-hosts.test.ts',
    title: /^limited host: --check prints what is degraded, .* > should match pattern/,
    corrected: 'without memfd_create, there were no request figures and no reload check',
  },
  {
    file: 'test/process/newest-first.test.ts',
    title: /^newest-first mode: a draining kid whose queue is stuck .* > the log has no unexpected/,
    corrected: 'a draining kid that exited with code 0 was logged as dead',
  },
  {
    file: 'test/process/scgi.test.ts',
    title: /SCGI: the kid survives every bad request > (a repeated |each bad request is logged)/,
    corrected: "a repeated parameter got a 400, so nginx's scgi_param could not override one",
  },
]

/** Helpers of the release's tests that no longer fit, each with its successor in this checkout. */
export const replacedHelpers: Readonly<Record<string, string>> = {
  // It constructs an internal class that has been split.
  'test/kid/handler/accepting.ts': 'test/unit/kid/handler/accepting.ts',
  // Any test may meet an overload on a busy machine, which now logs one more warning.
  'test/harness/unexpected-warnings.ts': 'test/support/harness/unexpected-warnings.ts',
}
