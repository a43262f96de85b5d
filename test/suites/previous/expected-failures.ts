/**
 * The tests of the previous release that must fail, because they assert a wrong result. Any other
 * failure is a break, to be fixed in the product. Empty this list after a release.
 */

export interface ExpectedFailure {
  readonly file: string
  /** Matches the text after "not ok": the test's title, " > ", and the assertion's. */
  readonly title: RegExp
  /** The wrong result that this release corrects. */
  readonly corrected: string
}

export const expectedFailures: readonly ExpectedFailure[] = []
