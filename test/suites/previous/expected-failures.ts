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
    file: 'test/integration/cli/rollback.test.ts',
    title: /^rollback: restores the previous code and settings.* > should match pattern/,
    corrected: "the message did not say that an upgrade also deploys the symlink's target",
  },
  {
    file: 'test/integration/cli/exported-start.long.test.ts',
    title: /runs once in each kid of .* in vain for 2 log lines/,
    corrected: 'a reload served the export of an app that listens itself after 10 s',
  },
  {
    file: 'test/integration/cli/export-ports.long.test.ts',
    title: /^exported app: a late listen.* in vain for 2 log lines/,
    corrected: 'an upgrade completed before the app had reached its database',
  },
  {
    file: 'test/integration/process/large-responses.long.test.ts',
    title: /sendTimeout cuts it in the kernel too .* in vain for the reset/,
    corrected: 'sendTimeout discarded a response that the kernel had in full',
  },
  {
    file: 'test/unit/cli/pm2-commands.test.ts',
    title: /^pm2 commands: an unsupported command or flag .* > should match pattern/,
    corrected: 'the hint dropped the value of --env',
  },
]

/** Helpers of the release's tests that no longer fit, each with its successor in this checkout. */
export const replacedHelpers: Readonly<Record<string, string>> = {}
