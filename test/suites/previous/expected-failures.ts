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

export const expectedFailures: readonly ExpectedFailure[] = []

/** Helpers of the release's tests that no longer fit, each with its successor in this checkout. */
export const replacedHelpers: Readonly<Record<string, string>> = {}
