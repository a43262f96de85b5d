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
    file: 'test/integration/cli/deploy-paths.long.test.ts',
    title: /^npm start: a reload warns about changes to the start script/,
    corrected: 'a reload warned of a restart, although preforkd restart is a reload',
  },
  {
    file: 'test/integration/cli/late-ports.long.test.ts',
    title: /^a reload warns that another address on the same port/,
    corrected: 'a reload asked for a restart, although preforkd restart is a reload',
  },
  {
    file: 'test/integration/cli/operating.long.test.ts',
    title:
      /^(reload: warns about a changed logFile|CLI: serves from the configuration file, and SIGHUP)/,
    corrected: 'a reload asked for a restart, although preforkd restart is a reload',
  },
  {
    file: 'test/integration/process/starting-stopping.test.ts',
    title: /^name option: is added to a custom logger's lines/,
    corrected: 'a reload asked for a restart where the caller had only omitted an option',
  },
  {
    file: 'test/integration/cli/ineffective-options.long.test.ts',
    title: /^an option without effect: warns once/,
    corrected: 'an app was pointed to connectionTimeout, which can kill its kid',
  },
]

/** Files of the release's tests that no longer fit, each with its successor in this checkout. */
export const replacedFiles: Readonly<Record<string, string>> = {
  // These two import the internal `caseTitles`. Their successors assert the same with `cases`.
  'test/integration/cli/conform.long.test.ts': 'test/integration/cli/conform.long.test.ts',
  'test/integration/process/kids-in-other-languages.long.test.ts':
    'test/integration/process/kids-in-other-languages.long.test.ts',
}
