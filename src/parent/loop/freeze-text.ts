/** Describes a frozen pool for the log, `status` and the status page, so it imports nothing. */

/** What a freeze means for the pool. */
export function describeFreeze(thawsOnStart: boolean): string {
  return thawsOnStart
    ? 'the running kids are kept, and new ones are tried one at a time until one starts'
    : 'no kids will be started or recycled until a reload succeeds'
}
