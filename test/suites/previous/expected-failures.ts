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
    file: 'test/integration/process/standing-orders.test.ts',
    title:
      /^standing order, .*: the next connection is accepted .* > should be equivalent strictly/,
    corrected: 'a busy kid needed an order for every 8 connections; a longer one ends as empty',
    dependsOnTiming: true,
  },
  {
    file: 'test/integration/process/stop-backlog.long.test.ts',
    title: /^stop: the waiting clients of .* in vain for the socket file to be removed/,
    corrected: 'a kid that started during a stop crashed, because it found no socket file to chmod',
  },
  {
    file: 'test/unit/cli/ctl/ctl.long.test.ts',
    title: /^ctl: commands for a listed server .* > status --json --pid \d+, if failed/,
    corrected: "status --json left out a list's failed servers",
  },
  {
    file: 'test/unit/cli/ctl/ctl.long.test.ts',
    title: /^ctl: a command for a server list reaches all .* > should be equivalent strictly/,
    corrected: "a failed --update-env reached a list's stopped servers",
  },
]

/** Helpers of the release's tests that no longer fit, each with its successor in this checkout. */
export const replacedHelpers: Readonly<Record<string, string>> = {}
