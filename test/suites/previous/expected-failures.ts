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
    file: 'test/integration/cli/canary.long.test.ts',
    title: /^canary: the option applies to SIGHUP.* in vain for/,
    corrected: 'a reload denied traffic that it cannot see, such as gRPC',
  },
  {
    file: 'test/integration/cli/drain-cuts.long.test.ts',
    title: /^reload command: names a running request.* > should match pattern/,
    corrected: 'a reload denied new requests that it cannot see, such as gRPC calls',
  },
  {
    file: 'test/integration/cli/startup-errors.long.test.ts',
    title: /^--check rejects what cannot be served.* > should match pattern/,
    corrected: 'a handler without an export was only told to drop --handler',
  },
  {
    file: 'test/integration/docs/guide.long.test.ts',
    title: /^guide: the tutorial's steps print.* > cp -r releases\/1 releases\/2/,
    corrected: 'a reload denied traffic that it cannot see, such as gRPC',
  },
  {
    file: 'test/unit/cli/ctl/top.test.ts',
    title: /^top: a confirmation counts only.* > should match pattern/,
    corrected: 'top offered to add a kid where it only raises maxKids',
  },
  {
    file: 'test/unit/cli/ctl/top-screen.test.ts',
    title: /^top screen: the footer shows the current keys.* > should be equal/,
    corrected: 'top offered to remove a kid where it only lowers maxKids',
  },
]

/** Helpers of the release's tests that no longer fit, each with its successor in this checkout. */
export const replacedHelpers: Readonly<Record<string, string>> = {}
