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

export const expectedFailures: readonly ExpectedFailure[] = [
  {
    file: 'test/drain/contract.test.ts',
    title: /drain contract: long debounce, /,
    corrected: 'a save timer of 22 s was dropped without a warning, and its data was lost',
  },
  {
    file: 'test/drain/contract.test.ts',
    title: /drain contract: imminent cron job, |^drain: the log names a long timer/,
    corrected: "a timer of exactly 22 s was taken for a scheduler's, which computes its delay",
  },
  {
    file: 'test/cli/configuration.test.ts',
    title: /^configuration: an invalid flag or variable is reported/,
    corrected: 'WEB_CONCURRENCY=auto was refused, so the default pool could not be asked for',
  },
  {
    file: 'test/cli/single-instance.test.ts',
    title: /^reloadStep 0: with broken new code, .* > should match pattern/,
    corrected: 'a failed reload said that clients wait, although they are reset after 10 s',
  },
  {
    file: 'test/process/half-open.test.ts',
    title: /^half-close with a handler that has returned: .* > the log has no unexpected warning/,
    corrected: 'a response was lost without a warning',
  },
  {
    file: 'test/process/stacks.test.ts',
    title: /^hangTimeout: the log names the child process .* > should match pattern/,
    corrected: "the line for a kill did not say that the kid's child process keeps running",
  },
]
